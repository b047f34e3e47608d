/** Sends email over SMTP with nodemailer, which is loaded on first use. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { hostname } from 'node:os';
import { connect as connectTls } from 'node:tls';
import { atAddress, messageOf } from '../base/errors.ts';
import { CONNECT_ATTEMPT_MS, trustedContext } from '../base/net/system-outgoing.ts';
import type { Renderer } from '../jobs/options/templates.ts';
import { PermanentFailure } from './delivery-attempt.ts';

export interface MailServer {
  readonly host: string;
  readonly port: number;
  /** '' for none. */
  readonly username: string;
  readonly password: string;
  readonly from: string;
  readonly subjectPrefix: string;
  /** A template that replaces the default body. */
  readonly payload: Renderer | null;
}

export interface Mail {
  /** Stable across retries, so that email clients can deduplicate. */
  readonly id: string;
  readonly to: string;
  readonly subject: string;
  readonly text: string;
  readonly html?: string;
}

export type SendMail = (server: MailServer, mail: Mail, signal: AbortSignal) => Promise<void>;

interface Nodemailer {
  createTransport(options: object): { sendMail(mail: object): Promise<unknown> };
}

/** From RFC 5321, section 4.5.3.2. For other replies, nodemailer waits the ten minutes allowed for message data. */
const GREETING_MS = 5 * 60_000;
const QUALIFIED_NAME = /^(?!localhost\.)([\w-]+\.)+[a-z][\w-]*$/i;

export async function sendMail(server: MailServer, mail: Mail, signal: AbortSignal): Promise<void> {
  const { createTransport } = (await import('nodemailer')) as Nodemailer;
  const { host, port, username, password, from } = server;
  const hasLogin = username !== '';
  // Like Dkron, never send a password to another machine without TLS.
  const needsTls = hasLogin && !LOOPBACK.test(host);
  const secure = await usesImplicitTls(host, port, signal).catch((error: unknown) => {
    throw atAddress(`${host}:${port}`, error);
  });
  const domain = /@([\w.-]+)/.exec(from)?.[1] ?? 'carillon';
  const transport = createTransport({
    // Without a qualified host name, as in a container, nodemailer greets as [127.0.0.1], which some relays refuse.
    name: [hostname(), domain].find((name) => QUALIFIED_NAME.test(name)),
    host,
    port,
    secure,
    requireTLS: needsTls,
    // Fall back to plain text if a server offers STARTTLS but cannot do it, for example without a certificate.
    opportunisticTLS: !hasLogin,
    // Where plain text would be acceptable, so is any certificate, as between mail servers.
    tls: { secureContext: trustedContext(), rejectUnauthorized: needsTls || port === 465 },
    // nodemailer's own resolver prefers DNS to /etc/hosts, and caches addresses beyond their TTL.
    getSocket(_options: object, done: (error: unknown, opened?: { readonly connection: Socket }) => void): void {
      openSocket(host, port, signal).then((connection) => done(null, { connection }), done);
    },
    connectionTimeout: GREETING_MS,
    greetingTimeout: GREETING_MS,
    ...(hasLogin ? { auth: { user: username, pass: password } } : {}),
    disableFileAccess: true,
    disableUrlAccess: true,
  });
  const { id, to, subject, text, html } = mail;
  const mailed = transport.sendMail({
    from: await senderOf(from),
    to: { name: '', address: to },
    subject,
    text,
    ...(html === undefined ? {} : { html }),
    messageId: `<${id.replace(/[^\w.-]/g, '.')}@${domain}>`,
    // Suppresses out-of-office replies.
    headers: { 'Auto-Submitted': 'auto-generated' },
    signal,
  });
  await mailed.catch((error: unknown) => {
    forgetProbe(host, port);
    const named = atAddress(`${host}:${port}`, error);
    const { permanent, command = '', responseCode }: SmtpError = Object(error);
    // Login and sender errors are retried even if they are permanent: settings may change.
    if (!['RCPT TO', 'DATA'].includes(command)) throw named;
    throw permanent ? new PermanentFailure(messageOf(named)) : Object.assign(Object(named), { status: responseCode });
  });
}

/** nodemailer refuses a sender with stray text, such as the quotes of an environment file. Its address still works. */
async function senderOf(from: string): Promise<string> {
  const { default: parse } = await import('nodemailer/lib/addressparser');
  if (parse(from, { flatten: true }).some(({ address }) => address)) return from;
  // The address in angle brackets, or else the first one.
  return /<([^\s<>]+@[^\s<>]+)>/.exec(from)?.[1] ?? /[^\s<>,;:"()]+@[^\s<>,;:"()]+/.exec(from)?.[0] ?? from;
}

async function openSocket(host: string, port: number, signal: AbortSignal): Promise<Socket> {
  const socket = connect({ host, port, autoSelectFamilyAttemptTimeout: CONNECT_ATTEMPT_MS });
  try {
    await once(socket, 'connect', { signal });
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

interface SmtpError {
  readonly permanent?: boolean;
  readonly command?: string;
  readonly responseCode?: number;
}

const LOOPBACK = /^(?:localhost|127\.[\d.]+|::1)$/i;

/** Whether a port uses implicit TLS rather than STARTTLS (RFC 8314). */
const KNOWN_PORTS: ReadonlyMap<number, boolean> = new Map([
  [465, true],
  [25, false],
  [587, false],
]);
/** How long to wait for a greeting. A plain SMTP server speaks first; an implicit TLS server does not. */
const PROBE_GREETING_MS = 3_000;

/** Probe results for other ports, by `host:port`. It stays small, since only admins configure servers. */
const probed = new Map<string, boolean>();

/** Whether the SMTP server expects TLS from the first byte. */
async function usesImplicitTls(host: string, port: number, signal: AbortSignal): Promise<boolean> {
  const address = `${host}:${port}`;
  const known = KNOWN_PORTS.get(port) ?? probed.get(address);
  if (known !== undefined) return known;
  const socket = await openSocket(host, port, signal);
  try {
    const isTls = !(await sendsGreeting(socket)) && (await acceptsTls(socket, signal));
    probed.set(address, isTls);
    return isTls;
  } finally {
    socket.destroy();
  }
}

/** Probe again after a failure, since the server may have been replaced. */
function forgetProbe(host: string, port: number): void {
  probed.delete(`${host}:${port}`);
}

async function sendsGreeting(socket: Socket): Promise<boolean> {
  const inTime = AbortSignal.timeout(PROBE_GREETING_MS);
  return once(socket, 'readable', { signal: inTime }).then(
    () => true,
    () => false,
  );
}

/** The probe sends no data, so any certificate is acceptable. */
async function acceptsTls(socket: Socket, signal: AbortSignal): Promise<boolean> {
  const secured = connectTls({ socket, rejectUnauthorized: false });
  return once(secured, 'secureConnect', { signal }).then(
    () => true,
    () => false,
  );
}

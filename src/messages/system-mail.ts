/** Sends email over SMTP with nodemailer, which is loaded on first use. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { atAddress, messageOf } from '../base/errors.ts';
import { ADDRESS_MS, trustedAuthorities } from '../base/system-outgoing.ts';
import type { Written } from '../jobs/options/message-variables.ts';
import { Refusal } from './lanes.ts';

export interface MailServer {
  readonly host: string;
  readonly port: number;
  /** '' for none. */
  readonly username: string;
  readonly password: string;
  readonly from: string;
  readonly subjectPrefix: string;
  /** A template that replaces the default body. */
  readonly payload: Written | null;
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

/** The subset of nodemailer that is used here. */
interface Nodemailer {
  createTransport(options: object): { sendMail(mail: object): Promise<unknown> };
}

/** From RFC 5321, section 4.5.3.2. For other replies, nodemailer waits the ten minutes allowed for message data. */
const GREETING_MS = 5 * 60_000;

export async function sendMail(server: MailServer, mail: Mail, signal: AbortSignal): Promise<void> {
  const { createTransport } = (await import('nodemailer')) as Nodemailer;
  const { host, port, username, password, from } = server;
  const hasLogin = username !== '';
  // Like Dkron, never send a password to another machine without TLS.
  const isSecret = hasLogin && !LOOPBACK.test(host);
  const secure = await beginsWithTls(host, port, signal).catch((error: unknown) => {
    throw atAddress(`${host}:${port}`, error);
  });
  const transport = createTransport({
    host,
    port,
    secure,
    requireTLS: isSecret,
    // Fall back to plain text if a server offers STARTTLS but cannot do it, for example without a certificate.
    opportunisticTLS: !hasLogin,
    // Where plain text would be acceptable, so is any certificate, as between mail servers.
    tls: { ca: trustedAuthorities().certificates, rejectUnauthorized: isSecret || port === 465 },
    autoSelectFamilyAttemptTimeout: ADDRESS_MS,
    connectionTimeout: GREETING_MS,
    greetingTimeout: GREETING_MS,
    ...(hasLogin ? { auth: { user: username, pass: password } } : {}),
    disableFileAccess: true,
    disableUrlAccess: true,
  });
  const { id, to, subject, text, html } = mail;
  const domain = /@([\w.-]+)/.exec(from)?.[1] ?? 'carillon';
  const mailed = transport.sendMail({
    from,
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
    forgetDoor(host, port);
    const named = atAddress(`${host}:${port}`, error);
    throw isFinal(error) ? new Refusal(messageOf(named)) : named;
  });
}

/** A permanent rejection of the recipient or content. Login and sender errors are retried: settings may change. */
function isFinal(error: unknown): boolean {
  const { permanent, command = '' } = error as { readonly permanent?: boolean; readonly command?: string };
  return permanent === true && ['RCPT TO', 'DATA'].includes(command);
}

const LOOPBACK = /^(?:localhost|127\.[\d.]+|::1)$/i;

/** Whether a port uses implicit TLS rather than STARTTLS (RFC 8314). */
const KNOWN_PORTS: ReadonlyMap<number, boolean> = new Map([
  [465, true],
  [25, false],
  [587, false],
]);
/** How long to wait for a greeting. A plain SMTP server speaks first; an implicit TLS server does not. */
const SPEAKS_MS = 3_000;

/** Probe results for other ports, by `host:port`. It stays small, since only one server is configured at a time. */
const shown = new Map<string, boolean>();

/** Whether the SMTP server expects TLS from the first byte. */
async function beginsWithTls(host: string, port: number, signal: AbortSignal): Promise<boolean> {
  const place = `${host}:${port}`;
  const known = KNOWN_PORTS.get(port) ?? shown.get(place);
  if (known !== undefined) return known;
  const socket = connect({ host, port, autoSelectFamilyAttemptTimeout: ADDRESS_MS });
  try {
    await once(socket, 'connect', { signal });
    const isTls = !(await speaks(socket)) && (await takesTls(socket, signal));
    shown.set(place, isTls);
    return isTls;
  } finally {
    socket.destroy();
  }
}

/** Probe again after a failure, since the server may have been replaced. */
function forgetDoor(host: string, port: number): void {
  shown.delete(`${host}:${port}`);
}

async function speaks(socket: Socket): Promise<boolean> {
  const inTime = AbortSignal.timeout(SPEAKS_MS);
  return once(socket, 'readable', { signal: inTime }).then(
    () => true,
    () => false,
  );
}

/** The probe sends no data, so any certificate is acceptable. */
async function takesTls(socket: Socket, signal: AbortSignal): Promise<boolean> {
  const secured = connectTls({ socket, rejectUnauthorized: false });
  return once(secured, 'secureConnect', { signal }).then(
    () => true,
    () => false,
  );
}

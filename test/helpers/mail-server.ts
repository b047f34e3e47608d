/** A small SMTP server, with optional STARTTLS and authentication. */
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { createSecureContext, type SecureContext, TLSSocket } from 'node:tls';

export interface ReceivedMail {
  readonly from: string;
  readonly to: readonly string[];
  /** Headers and body as received, with LF line endings. */
  readonly text: string;
  readonly isEncrypted: boolean;
  /** `user password`; '' without a login. */
  readonly login: string;
}

export interface MailServer {
  readonly port: number;
  readonly mails: readonly ReceivedMail[];
  /** Returns the next unread email, waiting for it if necessary. */
  next(): Promise<ReceivedMail>;
  close(): Promise<void>;
}

export interface MailServerOptions {
  readonly onGreeting?: (name: string) => void;
  /** Folder of `server.crt` and `server.key`; without it no TLS is offered. */
  readonly certificates?: string;
  /** The SMTP rejection for each refused address. */
  readonly refuses?: Readonly<Record<string, string>>;
  /** TLS is offered and refused. */
  readonly isTlsBroken?: boolean;
  /** Implicit TLS: the handshake precedes the SMTP greeting. */
  readonly isTlsFirst?: boolean;
  /** Delays the confirmation of an email that has already been received. */
  readonly confirmAfter?: Promise<void>;
}

/** Returns an email's text or HTML part. */
export function contentOf({ text }: ReceivedMail, type: 'text/plain' | 'text/html'): string {
  const [, boundary = ''] = /boundary="(.+?)"/.exec(text) ?? [];
  const part = text.split(`--${boundary}`).find((section) => section.startsWith(`\nContent-Type: ${type}`)) ?? '';
  const content = part.slice(part.indexOf('\n\n') + 2).replace(/\n$/, '');
  if (!/^Content-Transfer-Encoding: quoted-printable$/m.test(part)) return content;
  const bytes = content
    .replace(/=\n/g, '')
    .replace(/=([0-9A-F]{2})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 16)));
  return Buffer.from(bytes, 'latin1').toString();
}

export async function startMailServer(options: MailServerOptions = {}): Promise<MailServer> {
  const { certificates, isTlsFirst = false } = options;
  const secureContext =
    certificates === undefined
      ? null
      : createSecureContext({
          cert: await readFile(`${certificates}/server.crt`),
          key: await readFile(`${certificates}/server.key`),
        });
  const mails: ReceivedMail[] = [];
  const waiters: ((mail: ReceivedMail) => void)[] = [];
  let readCount = 0;
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on('close', () => sockets.delete(socket)).on('error', () => {});
    const stream = isTlsFirst ? wrapInTls(socket, secureContext) : socket;
    stream.write('220 test ready\r\n');
    serve(stream, secureContext, options, (mail) => {
      mails.push(mail);
      const waiter = waiters.shift();
      if (waiter === undefined) return;
      readCount += 1;
      waiter(mail);
    });
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    mails,
    next() {
      const mail = mails[readCount];
      if (mail === undefined) return new Promise((resolve) => waiters.push(resolve));
      readCount += 1;
      return Promise.resolve(mail);
    },
    async close() {
      for (const socket of sockets) socket.destroy();
      server.close();
      await once(server, 'close');
    },
  };
}

function wrapInTls(socket: Socket, secureContext: SecureContext | null): TLSSocket {
  const context = secureContext === null ? {} : { secureContext };
  return new TLSSocket(socket, { isServer: true, ...context }).on('error', () => {});
}

function serve(
  socket: Socket,
  secureContext: SecureContext | null,
  options: MailServerOptions,
  onMail: (mail: ReceivedMail) => void,
): void {
  const isEncrypted = socket instanceof TLSSocket;
  let [login, from, to, data] = ['', '', [] as string[], null as string[] | null];
  const send = (line: string) => socket.write(`${line}\r\n`);
  const lines = createInterface({ input: socket, crlfDelay: Number.POSITIVE_INFINITY });
  lines.on('line', (line) => {
    if (data !== null) {
      if (line !== '.') return void data.push(line.replace(/^\./, ''));
      onMail({ from, to, text: `${data.join('\n')}\n`, isEncrypted, login });
      [to, data] = [[], null];
      return void (options.confirmAfter ?? Promise.resolve()).then(() => send('250 taken'));
    }
    const [verb = '', ...rest] = line.split(' ');
    switch (verb.toUpperCase()) {
      case 'EHLO':
        options.onGreeting?.(rest.join(' '));
        if (secureContext !== null && !isEncrypted) send('250-STARTTLS');
        send('250-AUTH PLAIN');
        return send('250 8BITMIME');
      case 'STARTTLS':
        if (options.isTlsBroken) return send('454 TLS not available due to temporary reason');
        lines.close();
        lines.removeAllListeners();
        send('220 go ahead');
        return serve(wrapInTls(socket, secureContext), secureContext, options, onMail);
      case 'AUTH':
        login = Buffer.from(rest[1] ?? '', 'base64')
          .toString()
          .split('\0')
          .slice(1)
          .join(' ');
        return send('235 known');
      case 'MAIL':
        from = /<(.*?)>/.exec(line)?.[1] ?? '';
        return send('250 ok');
      case 'RCPT': {
        const address = /<(.*?)>/.exec(line)?.[1] ?? '';
        const refusal = options.refuses?.[address];
        if (refusal !== undefined) return send(refusal);
        to.push(address);
        return send('250 ok');
      }
      case 'DATA':
        data = [];
        return send('354 go on');
      case 'QUIT':
        send('221 bye');
        return void socket.end();
      default:
        return send('502 not known');
    }
  });
}

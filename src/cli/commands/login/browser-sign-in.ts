/** The command line's side of an OpenID Connect sign-in: the response arrives on a loopback port, or is pasted. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createInterface } from 'node:readline';
import type { NewSession, SignInFlow } from '../../../api/sign-in/schemas.ts';
import { withinTime } from '../../../base/clock.ts';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { SystemClock } from '../../../base/system-clock.ts';
import { answerOf, type Session } from '../common/session.ts';

/** As long as the server accepts a flow. */
const WAIT_MS = 10 * 60_000;

export async function signIn(session: Session, hasBrowser: boolean, group: string | undefined): Promise<NewSession> {
  const browser = hasBrowser ? browserCommand() : undefined;
  const start = async (returnTo: string): Promise<SignInFlow> =>
    answerOf(await session.ask({ operation: 'sign-in-start', body: JSON.stringify({ return_to: returnTo, group }) }));
  const finish = async ({ flow }: SignInFlow, response: string): Promise<NewSession> =>
    answerOf(await session.ask({ operation: 'sign-in-finish', body: JSON.stringify({ flow, response }) }));
  if (browser === undefined) {
    const flow = await start('paste');
    session.note(
      `Open this address in a browser on any machine:\n\n  ${webAddress(flow)}\n\nThen paste the code that it shows:`,
    );
    return finish(flow, await readPasted(flow));
  }
  const server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  try {
    const flow = await start(String((server.address() as AddressInfo).port));
    const arrived = new Promise<readonly [string, ServerResponse]>((resolve) => {
      server.on('request', ({ url = '' }, page) => {
        const query = new URLSearchParams(url.split(/\?(.*)/s)[1]);
        // Any local program or web page can reach this port.
        if (query.get('state') === flow.state) resolve([query.toString(), page]);
        else page.writeHead(404).end();
      });
    });
    const address = webAddress(flow);
    session.note(
      `Sign in with your browser. If it does not open, go to:\n\n  ${address}\n\nIf the browser is on another machine, use --no-browser.`,
    );
    // The address has been printed, so a browser that fails to start is no error.
    spawn(browser, [address], { stdio: 'ignore', detached: true })
      .on('error', () => {})
      .unref();
    const [response, page] = await beforeDeadline(arrived);
    const finishing = finish(flow, response);
    const text = await finishing.then(({ user }) => `Signed in as ${user}. You can close this tab.`, messageOf);
    page.writeHead(200, {
      'Content-Type': 'text/plain; charset=utf-8',
      'X-Content-Type-Options': 'nosniff',
      Connection: 'close',
    });
    if (!page.end(`${text}\n`).destroyed) await once(page, 'close');
    return await finishing;
  } finally {
    server.close();
    server.closeAllConnections();
  }
}

/** Returns undefined on a machine without a desktop. */
function browserCommand(): string | undefined {
  const { BROWSER, DISPLAY, WAYLAND_DISPLAY, SSH_CONNECTION } = process.env;
  if (BROWSER) return BROWSER;
  if (SSH_CONNECTION) return undefined;
  if (process.platform === 'darwin') return 'open';
  return DISPLAY || WAYLAND_DISPLAY ? 'xdg-open' : undefined;
}

/** The address comes from a server, and `xdg-open` would open any kind of URL. */
function webAddress({ url }: SignInFlow): string {
  if (/^https?:\/\/[!-~]+$/.test(url)) return url;
  throw new CodedError('invalid', 'the server did not respond with the web address of an identity provider');
}

async function readPasted({ state }: SignInFlow): Promise<string> {
  const lines = createInterface({ input: process.stdin });
  try {
    const { value = '' } = await beforeDeadline(lines[Symbol.asyncIterator]().next());
    const response = Buffer.from(String(value).trim(), 'base64url').toString();
    if (new URLSearchParams(response).get('state') === state) return response;
    throw new CodedError('invalid', 'that is not the code of this sign-in: run carillon login again');
  } finally {
    lines.close();
    process.stdin.destroy();
  }
}

async function beforeDeadline<Value extends object>(waiting: Promise<Value>): Promise<Value> {
  const value = await withinTime(new SystemClock(), WAIT_MS, waiting);
  if (value === undefined) throw new CodedError('deadline', 'the sign-in was not completed within ten minutes');
  return value;
}

/** Makes a client trust only the cluster CA with a given pin. That CA signs only servers, so any host name is accepted. */
import type { Agent } from 'node:http';
import type { Duplex } from 'node:stream';
import { CodedError } from '../base/errors.ts';

type Connect = (options: object, done: (error: unknown, socket?: Duplex) => void) => Duplex | undefined;

/** The agent fetches the CA before its first connection. Throws if requests would cross the network in plain text. */
export function pinAgent(agent: Agent, { protocol, host, hostname, port }: URL, pin: string): void {
  if (protocol === 'http:') {
    if (/^(localhost|127(\.\d+){3}|\[::1\])$/.test(hostname)) return;
    throw new CodedError('invalid', `a CA is pinned, but http://${host} is not encrypted: use https://${host}`);
  }
  const patched = agent as unknown as { createConnection: Connect };
  const connect = patched.createConnection.bind(agent);
  let ca: string | undefined;
  const open = async (options: object): Promise<Duplex | undefined> => {
    ca ??= await pinnedCaOf([`${hostname}:${port || 443}`], pin, 'https');
    return connect({ ...options, ca, checkServerIdentity: () => undefined }, () => {});
  };
  patched.createConnection = (options, done) => void open(options).then((socket) => done(null, socket), done);
}

/** Returns the CA from the first of the servers that has it, or throws the error of the last one. */
export async function pinnedCaOf(servers: readonly string[], pin: string, protocol: 'nats' | 'https'): Promise<string> {
  const { fetchPinnedCa } = await import('../cluster/tls/system-pinned-ca.ts');
  let failure: unknown;
  for (const server of servers) {
    try {
      return await fetchPinnedCa(server, pin, protocol);
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}

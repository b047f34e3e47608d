/** A `--join` cluster named `demo`, and plain NATS clients that log in to it with tokens. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type ConnectionOptions, connect, headers as createHeaders, type NatsConnection } from 'nats';
import { loginIdOf } from '../../src/api/access/token-logins.ts';
import { sha256Hex } from '../../src/base/hash.ts';
import { readLogins } from '../../src/startup/nats/token-accounts.ts';
import { Cluster } from './cluster.ts';
import { carillon, temporaryDirectory, until } from './dev-node.ts';

export const API = 'carillon.demo.api';

export interface Login {
  readonly user: string;
  readonly pass: string;
}

export type TokenLogins = Awaited<ReturnType<typeof startForLogins>>;

/** Returns as soon as every server is ready. `on` selects the events that are published on NATS. */
export async function startForLogins(
  names: readonly string[],
  encryption: 'off' | 'required' = 'off',
  on?: readonly string[],
) {
  const directory = await temporaryDirectory();
  const [keyFile, rulesFile, caFile] = [join(directory, 'key'), join(directory, 'rules'), join(directory, 'ca')];
  await carillon(['cluster', 'key', keyFile]);
  await writeFile(rulesFile, JSON.stringify({ receivers: { bus: { type: 'nats' } }, rules: [{ to: ['bus'], on }] }));
  if (encryption !== 'off') await writeFile(caFile, (await carillon(['cluster', 'ca', keyFile])).out);
  const admin = (await carillon(['cluster', 'token', keyFile])).out.trim();
  const serverArgs = ['--messages-file', rulesFile, '--encryption', encryption];
  const options = { name: 'demo', join: names, expect: names.length, keyFile, serverArgs };
  const cluster = await Cluster.create({ ...options, headers: { Authorization: `Bearer ${admin}` } });
  const start = async (server: string): Promise<void> => {
    const { url } = await cluster.startServer(server, ['--tag', `host=${server}`]);
    await until(`${server} is ready`, async () => (await fetch(`${url}/readyz`)).ok || undefined);
  };
  await Promise.all(names.map(start));
  const servers = cluster.peers;
  const connections: NatsConnection[] = [];
  const dial = async (options: ConnectionOptions): Promise<NatsConnection> => {
    const tls = encryption === 'off' ? {} : { tls: { caFile } };
    const connection = await connect({ servers, reconnect: false, ...tls, ...options });
    connections.push(connection);
    return connection;
  };
  return {
    ...{ cluster, servers, admin, caFile, start, dial },
    /** Waits for the reloads that add a new token, because they close the logins that overlap them (decision 0054). */
    async logIn(options: ConnectionOptions): Promise<NatsConnection> {
      const loginId = loginIdOf(sha256Hex(options.pass ?? ''));
      for (const [server, address] of cluster.addresses)
        if ([options.servers ?? servers].flat().includes(address))
          await until(`${server} has added the login`, async () => {
            // A server writes this file after the reloads.
            const logins = await readLogins(await cluster.directoryOf(server));
            return logins.find(({ id }) => id === loginId);
          });
      return dial(options);
    },
    async createToken(user: string, body: object): Promise<Login> {
      // A retry cannot return the token, so wait for the first response.
      const reply = await cluster.call('POST', `/v1/tokens/${user}`, { body, status: 201, timeoutMs: 30_000 });
      return { user, pass: String(reply.body['token']) };
    },
    putJob: (body: object) =>
      cluster.call('POST', '/v1/jobs', { body: { schedule: '@manually', targets: 1, ...body }, status: 201 }),
    async close(): Promise<void> {
      await Promise.all(connections.map((connection) => connection.close()));
      await cluster.close();
    },
  };
}

export async function request(
  connection: NatsConnection,
  subject: string,
  body: object = {},
  headerValues: Readonly<Record<string, string>> = {},
) {
  const headers = createHeaders();
  for (const [name, value] of Object.entries(headerValues)) headers.set(name, value);
  const data = body instanceof Uint8Array ? body : JSON.stringify(body);
  const reply = await connection.request(subject, data, { headers, timeout: 30_000 });
  const text = reply.string();
  return { status: Number(reply.headers?.get('Nats-Service-Error-Code') || 200), text, body: JSON.parse(text) };
}

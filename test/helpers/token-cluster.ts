/** A `--join` cluster named `demo`, and plain NATS clients that log in to it with tokens. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type ConnectionOptions, connect, headers as createHeaders, type NatsConnection } from 'nats';
import { carillon, temporaryDirectory, until } from './dev-node.ts';
import { JoinedCluster } from './joined-cluster.ts';

export const API = 'carillon.demo.api';

export interface Login {
  readonly user: string;
  readonly pass: string;
}

export type TokenCluster = Awaited<ReturnType<typeof startTokenCluster>>;

/** Returns as soon as every server is ready. `on` selects the events that are published on NATS. */
export async function startTokenCluster(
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
  const cluster = await JoinedCluster.create(names, admin);
  const flags = ['--cluster', 'demo', '--cluster-key-file', keyFile, '--messages-file', rulesFile];
  flags.push('--encryption', encryption, '--bootstrap-expect', String(names.length));
  const start = async (name: string): Promise<void> => {
    await cluster.start(name, [...flags, '--tag', `host=${name}`]);
    await until(
      `${name} is ready`,
      async () => (await fetch(`${cluster.nodes.get(name)?.url}/readyz`)).ok || undefined,
    );
  };
  await Promise.all(names.map(start));
  const servers = [...cluster.addresses.values()];
  const connections: NatsConnection[] = [];
  const dial = async (options: ConnectionOptions): Promise<NatsConnection> => {
    const tls = encryption === 'off' ? {} : { tls: { caFile } };
    const connection = await connect({ servers, reconnect: false, ...tls, ...options });
    connections.push(connection);
    return connection;
  };
  return {
    ...{ cluster, servers, admin, caFile, start, dial },
    /** Waits until NATS knows a new token. The reload may still close the first connection that it accepts (decision 0054). */
    async logIn(options: ConnectionOptions): Promise<NatsConnection> {
      const first = await until('NATS accepts the login', () => dial(options).catch(() => undefined));
      await first.close();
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

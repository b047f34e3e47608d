/** One build under test: a `carillon dev` process, with its own NATS server. */
import { Agent, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { connect, headers as createHeaders, type NatsConnection, RequestError } from 'nats';
import { startDevNode, until } from '../helpers/dev-node.ts';
import { startNatsServer } from '../helpers/nats-server.ts';

export interface Request {
  /** An HTTP method, or `NATS` for a request to the subject `path`. */
  readonly method: string;
  readonly path: string;
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface Response<Body = unknown> {
  readonly status: number;
  readonly body: Body;
}

export interface Server {
  send<Body>(request: Request): Promise<Response<Body>>;
  metrics(): Promise<string>;
  stop(): Promise<void>;
}

/** The released build's value, then the current build's. */
export type Pair<Value> = readonly [released: Value, current: Value];

export function both<From, To>(pair: Pair<From>, map: (value: From) => Promise<To>): Promise<Pair<To>> {
  return Promise.all([map(pair[0]), map(pair[1])]);
}

/** Only a server that hangs takes this long. */
export const TIMEOUT_MS = 60_000;

/** Starts the given `main.js`, by default the current build. */
export async function startServer(main?: string): Promise<Server> {
  const nats = await startNatsServer();
  nats.unref();
  // The release needs the flag to have the defaults of the current build, which ignores it.
  const args = ['--nats-url', nats.url, '--defaults', '2027'];
  const node = await startDevNode(main === undefined ? { args } : { args, command: [process.execPath, main] });
  const client = await connect({ port: nats.port, token: nats.token });
  const agent = new Agent({ keepAlive: true });
  return {
    // `node.call` would validate the release's responses against the current build's schemas.
    send: ({ method, path, body, headers = {} }) =>
      new Promise((resolve, reject) => {
        if (method === 'NATS') return resolve(sendOverNats(client, { method, path, body, headers }));
        const options = { method, headers, agent, signal: AbortSignal.timeout(TIMEOUT_MS) };
        request(node.url + path, options, (response) => {
          const status = response.statusCode ?? 0;
          resolve(text(response).then((json) => ({ status, body: JSON.parse(quoteRunNumbers(json)) })));
        })
          .on('error', reject)
          .end(JSON.stringify(body));
      }),
    metrics: async () => (await fetch(`${node.url}/metrics`)).text(),
    async stop() {
      await node.stop('SIGKILL');
      agent.destroy();
      await client.close();
      await nats.stop();
    },
  };
}

/** Waits until the server has subscribed. Only an error has a status, so any other response is given 200. */
async function sendOverNats<Body>(
  client: NatsConnection,
  { path, body, headers = {} }: Request,
): Promise<Response<Body>> {
  const options = { headers: createHeaders(), timeout: TIMEOUT_MS };
  for (const [name, value] of Object.entries(headers)) options.headers.set(name, value);
  const send = () =>
    client.request(path, JSON.stringify(body), options).catch((error: unknown) => {
      if (error instanceof RequestError && error.isNoResponders()) return undefined;
      throw error;
    });
  const response = await until(`a server subscribes to ${path}`, send, TIMEOUT_MS);
  const status = Number(response.headers?.get('Nats-Service-Error-Code') || 200);
  return { status, body: JSON.parse(quoteRunNumbers(response.string())) };
}

/** Run numbers exceed 2^53, so `JSON.parse` would round them. */
function quoteRunNumbers(json: string): string {
  return json.replace(/"group":(\d{19})/g, '"group":"#$1"');
}

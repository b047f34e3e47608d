/** One build under test: a `carillon dev` process and its HTTP API. */
import { Agent, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { startDevNode } from '../helpers/dev-node.ts';

export interface Request {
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
  const node = await startDevNode(main === undefined ? {} : { command: [process.execPath, main] });
  const agent = new Agent({ keepAlive: true });
  return {
    // `node.call` would validate the release's responses against the current build's schemas.
    send: ({ method, path, body, headers = {} }) =>
      new Promise((resolve, reject) => {
        const options = { method, headers, agent, signal: AbortSignal.timeout(TIMEOUT_MS) };
        request(node.url + path, options, (response) => {
          const status = response.statusCode ?? 0;
          resolve(text(response).then((json) => ({ status, body: JSON.parse(quoteRunNumbers(json)) })));
        })
          .on('error', reject)
          .end(JSON.stringify(body));
      }),
    async stop() {
      await node.stop('SIGKILL');
      agent.destroy();
    },
  };
}

/** Run numbers exceed 2^53, so `JSON.parse` would round them. */
function quoteRunNumbers(json: string): string {
  return json.replace(/"group":(\d{19})/g, '"group":"#$1"');
}

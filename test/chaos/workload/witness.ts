/** The HTTP service that every handler calls. It records the attempt, and tells the handler to fail or what to return. */

import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Delivery } from '../checks/ledger.ts';
import { Relay } from '../cluster/relay.ts';
import { fingerprint, type TextShape, textOf } from './texts.ts';

export interface Behaviour {
  readonly result: TextShape;
  /** An attempt lasts until this resolves. */
  readonly hold: () => Promise<void>;
  /** How many more attempts fail. */
  failures: number;
}

interface Report extends Pick<Delivery, 'job' | 'run' | 'attempt' | 'fence'> {
  readonly payload?: { readonly text?: string; readonly region?: string } | null;
  readonly inputs?: { readonly region?: string } | null;
  readonly parent?: { readonly run: string; readonly result?: unknown } | null;
}

const RECEIVER_PATH = '/?receiver=';

export class Witness {
  /** The bodies that were sent to each `receiverUrl`, by its key. */
  readonly notified = new Map<string, string>();
  /** By tag. */
  readonly behaviours = new Map<string, Behaviour>();
  /** Replaced for each restored cluster. */
  deliveries: Delivery[] = [];
  readonly #server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    // The handler may be killed in the middle of its request.
    this.#handle(request, response).catch(() => response.destroy());
  });

  #hubOrigin = '';

  /** Servers have their own network namespaces, from which they reach only `hubHost`. */
  static async start(deliveries: Delivery[], hubHost: string): Promise<Witness> {
    const witness = new Witness();
    witness.deliveries = deliveries;
    await once(witness.#server.listen(0, '127.0.0.1').unref(), 'listening');
    const relay = await Relay.start(hubHost, { host: '127.0.0.1', port: Number(new URL(witness.url).port) });
    witness.#hubOrigin = `http://${hubHost}:${relay.port}`;
    return witness;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/`;
  }

  receiverUrl(key: string): string {
    return `${this.#hubOrigin}${RECEIVER_PATH}${key}`;
  }

  /** The handler of a shell job. */
  get command(): string {
    const url = `${this.url}$CARILLON_JOB/$CARILLON_RUN/$CARILLON_ATTEMPT/$CARILLON_FENCE`;
    return `curl -sSf --data-binary @- "${url}" >>"$CARILLON_REPORT"`;
  }

  /** The source of a function job. */
  get module(): string {
    const handler = new URL('../applications/handler.js', import.meta.url);
    return `import { handlerFor } from "${handler}";\nexport default handlerFor("${this.url}");\n`;
  }

  /** Without tags, for all work. */
  endFailures(tags?: readonly string[]): void {
    for (const [tag, behaviour] of this.behaviours) if (tags?.includes(tag) ?? true) behaviour.failures = 0;
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = Buffer.concat(await request.toArray()).toString();
    if (request.url?.startsWith(RECEIVER_PATH)) {
      const key = request.url.slice(RECEIVER_PATH.length);
      this.notified.set(key, `${this.notified.get(key) ?? ''}${body}\n`);
      return void response.end();
    }
    const isShell = request.url !== '/';
    const report: Report = isShell ? shellReport(request.url ?? '', body) : JSON.parse(body);
    const { payload, inputs, parent, ...attempt } = report;
    const text = payload?.text ?? '';
    const [tag = ''] = text.slice(0, 60).split(' ');
    const behaviour = this.behaviours.get(tag);
    const hasSucceeded = behaviour === undefined || behaviour.failures === 0;
    if (!hasSucceeded) behaviour.failures -= 1;
    const region = (parent ? inputs : payload)?.region;
    const startMs = performance.now();
    await behaviour?.hold();
    this.deliveries.push({
      ...attempt,
      tag,
      payload: fingerprint(text),
      ...(region !== undefined && { region }),
      ...(parent && { parent: { run: parent.run, result: parent.result ? fingerprint(parent.result) : null } }),
      hasSucceeded,
      startMs,
      endMs: performance.now(),
    });
    const result = behaviour === undefined ? '' : textOf(tag, behaviour.result);
    if (hasSucceeded) response.end(isShell ? `result=${JSON.stringify(result)}\n` : result);
    else response.writeHead(500).end();
  }
}

function shellReport(path: string, text: string): Report {
  const [, job = '', run = '', attempt, fence] = path.split('/');
  return { job, run, attempt: Number(attempt), fence: Number(fence), payload: { text } };
}

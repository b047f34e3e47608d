/**
 * Carillon for programs.
 *
 *   import { connect } from 'carillon';
 *
 *   const carillon = await connect('http://127.0.0.1:8080');
 *   await carillon.put({ name: 'report', schedule: '0 3 * * *', command: 'make report' });
 *   const { state } = await carillon.run('report');
 *   await carillon.close();
 *
 *   connection.ts ──┬─► patience.ts (calls) ────┬─► http-client.ts ─► a server
 *   typed-call.ts   └─► unbroken.ts (events) ───┴─► nats-client.ts ─► NATS ─► any server
 *
 * The command line (`cli/`) uses the same parts. The types come from the table of operations, so a new operation needs nothing here.
 */
import { CodedError } from '../base/errors.ts';
import { writeInstant } from '../jobs/instant.ts';
import { type Staleness, stalenessText } from '../jobs/staleness.ts';
import type { OptionNames } from './client.ts';
import { Connection, emitWarning } from './connection.ts';
import { openClient } from './open-client.ts';

export type { Member } from '../api/rows/cluster-answers.ts';
export type { Fire, Job, JobDocument } from '../api/rows/job-answers.ts';
export type { Execution, ListedRun, Run, WholeRun } from '../api/rows/run-answers.ts';
export type { ErrorCode } from '../base/errors.ts';
export type { AnswerOf, BodyOf, CallName, CallOf, ItemOf, ListName } from './typed-call.ts';
export type { Work, WorkContext, Worker, WorkOptions } from './worker.ts';
/** Every failure that a program can act on. Its `code` says which one it is. */
export { CodedError, type Connection };

export interface ConnectOptions {
  /** The token of the API. */
  readonly token?: string | undefined;
  /** For nats://, the name of the cluster. Default: to read or run jobs, the only one there; to change it, `dev`. */
  readonly cluster?: string | undefined;
  /** For nats://, the content of a credentials file. */
  readonly natsCreds?: Uint8Array | undefined;
  /** Names this program, such as `billing`: servers show it as `by` at the jobs, runs and pauses that it changes. */
  readonly caller?: string | undefined;
  /** Receives lines for people: warnings of a server, and why a call waits. Default: Node prints the warnings. */
  readonly note?: ((text: string) => void) | undefined;
}

/**
 * `url`: http://host:8080, https://…, or nats://host:4222. Rejects if no server answers there. From then on a server that does not
 * answer is waited for, up to half a minute.
 */
export async function connect(url: string | URL, options: ConnectOptions = {}): Promise<Connection> {
  const client = await openClient({
    ...options,
    // As it stands in a file, with the end of the line.
    token: options.token?.trim() || undefined,
    url: String(url).trim(),
    names: NAMES,
    onStale: staleWarner(options.note ?? emitWarning),
    userAgent: 'carillon-client',
  });
  try {
    await client.call({ operation: 'ready', timeoutMs: ANSWER_MS });
  } catch (cause) {
    await client.close();
    throw cause;
  }
  return new Connection(client, options.note);
}

const ANSWER_MS = 10_000;
const STALE_WARNING_MS = 60_000;

/** Warns at most once a minute: a program may read many times a second. */
function staleWarner(warn: (text: string) => void): (staleness: Staleness) => void {
  let nextMs = 0;
  return (staleness) => {
    if (performance.now() < nextMs) return;
    nextMs = performance.now() + STALE_WARNING_MS;
    warn(stalenessText(staleness, writeInstant));
  };
}

const NAMES: OptionNames = {
  url: 'the url of connect()',
  cluster: 'the option cluster of connect()',
  natsCreds: 'the option natsCreds of connect()',
  token: 'give it to connect() as the option token',
};

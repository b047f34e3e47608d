/** Performs each operation on both builds, and throws at the first difference. Callers use the release's IDs. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { type Random, seededRandom } from '../../src/base/random.ts';
import { CAUSE } from '../../src/jobs/run.ts';
import { priorityOfCause } from '../../src/scheduler/leader/cache/priorities.ts';
import { until } from '../helpers/dev-node.ts';
import { Comparer } from './compare.ts';
import { INTENDED_DIFFERENCES } from './intended.ts';
import { isChanging, isWaitingForWorker, listRuns, type Run } from './runs.ts';
import { both, type Pair, type Request, type Response, type Server, TIMEOUT_MS } from './server.ts';
import { type Work, Worker } from './worker.ts';

export class DifferenceError extends Error {}

export interface Attempt {
  readonly work: Work;
  readonly workers: Pair<Worker>;
}

/** Selects the part of a response body that does not depend on timing. */
type View<Body> = (body: Body) => unknown;

/** A difference in stored state is reported after this many reads. Unlike a timeout, a count adapts to a slow machine. */
const READS_MAX = 150;

export class Sequence {
  /** Coverage: the features observed in the release's responses. */
  readonly reached = new Set<string>();
  readonly trace: string[] = [];
  readonly jobs = new Set<string>();
  readonly batches = new Set<string>();
  /** As of the last `settle`. */
  runs: readonly Run[] = [];
  attempts: readonly Attempt[] = [];

  readonly #servers: Pair<Server>;
  readonly #prefix: string;
  readonly #random: Random;
  readonly #comparer = new Comparer(INTENDED_DIFFERENCES);
  #counter = 0;

  constructor(servers: Pair<Server>, seed: number) {
    this.#servers = servers;
    this.#prefix = `seed${seed}_`;
    this.#random = seededRandom(seed);
  }

  /** Sequences share the servers, so each has its own names. */
  name(suffix: string): string {
    return this.#prefix + suffix;
  }

  nextNumber(): number {
    this.#counter += 1;
    return this.#counter;
  }

  pick<Item>(items: readonly [Item, ...Item[]]): Item;
  pick<Item>(items: readonly Item[]): Item | undefined;
  pick<Item>(items: readonly Item[]): Item | undefined {
    return items[Math.floor(this.#random() * items.length)];
  }

  /** Returns the fields with the given probability, and otherwise none. */
  maybe(probability: number, fields: object): object {
    return this.#random() < probability ? fields : {};
  }

  /** Sends a request once, compares the responses, and returns the release's. */
  async send<Body>(request: Request, view?: View<Body>): Promise<Response<Body>> {
    this.trace.push(`${request.method} ${request.path} ${JSON.stringify(request.body)?.slice(0, 500) ?? ''}`);
    const [response, differences] = await this.#exchange(request, view);
    assertNoDifferences(differences);
    assert.ok(response.status < 500, JSON.stringify(response));
    this.reached.add(`status ${response.status}`);
    return response;
  }

  /** Reads a resource until both builds agree on it, and it `isSettled`. */
  read<Body>(path: string, options: { view?: View<Body>; isSettled?: (body: Body) => boolean } = {}): Promise<Body> {
    return converge(path, async () => {
      const [{ status, body }, differences] = await this.#exchange({ method: 'GET', path }, options.view);
      assert.equal(status, 200, `${path}: ${JSON.stringify(body)}`);
      return options.isSettled?.(body) === false ? undefined : [body, differences];
    });
  }

  /** Waits until the servers have nothing left to do by themselves, and compares all runs. */
  async settle(): Promise<void> {
    for (const id of this.batches) {
      const batch = await this.read<{ ended_at: string | null; follow_up?: { state: string } }>(`/v1/batches/${id}`, {
        isSettled: (body) => body.ended_at === null || body.follow_up?.state !== 'waiting',
      });
      if (batch.ended_at !== null) this.batches.delete(id);
    }
    this.runs = await converge('the list of runs', async () => {
      const [released, current] = await both(this.#servers, (server) => listRuns(server, this.#prefix));
      return released.some(isChanging) ? undefined : [released, this.#comparer.compare(released, current, 'runs')];
    });
    for (const run of this.runs) {
      this.reached.add(`${run.cause} run ${run.state}`);
      if (run.blocked_by !== undefined) this.reached.add(`blocked by ${run.blocked_by}`);
      if (run.updated_by !== undefined) this.reached.add('run updated by key');
      if (run.retried_as !== undefined) this.reached.add('failure retried');
    }
  }

  workersFor(job: string): Pair<Worker> {
    const id = hash('sha256', this.name(String(this.nextNumber()))).slice(0, 32);
    return [new Worker(this.#servers[0], id, job), new Worker(this.#servers[1], id, job)];
  }

  /** Lets each build choose the job's next attempt, and compares what the handlers receive. */
  async start(job: string, workers = this.workersFor(job)): Promise<void> {
    this.trace.push(`a worker takes an attempt of ${job}`);
    const waiting = this.runs.filter((run) => run.job === job && isWaitingForWorker(run));
    const priorities = new Set(waiting.map(({ cause }) => priorityOfCause(CAUSE[cause as keyof typeof CAUSE])));
    assert.ok(priorities.size <= 1, 'the order of runs with these causes depends on other sequences; use two jobs');
    const [work, current] = await both(workers, (worker) => worker.take());
    assertNoDifferences(this.#comparer.compare(work, current, 'work'));
    this.attempts = [...this.attempts, { work, workers }];
    const [oldest, ...others] = waiting;
    if (others.some(({ id, priority = 0 }) => id === work.run && priority > (oldest?.priority ?? 0)))
      this.reached.add('overtaking by priority');
    if (work.attempt > 1) this.reached.add('second attempt');
    if (work.parents.length > 1) this.reached.add('join');
    if (work.batch !== undefined) this.reached.add('follow-up');
  }

  async end(attempt: Attempt, outcome: object): Promise<void> {
    const { work, workers } = attempt;
    this.trace.push(`${work.execution} of ${work.job} ends with ${JSON.stringify(outcome)}`);
    // The outcome must not race with a cancellation. Only the worker can see one that is due to a replacement.
    const isStopped = this.runs.some((run) => run.id === work.run && run.stopped_by !== undefined);
    if (isStopped || (await both(workers, (worker) => worker.isCancelled())).includes(true)) {
      await both(workers, (worker) => worker.awaitCancellation());
      this.reached.add('attempt cancelled');
    }
    await both(workers, (worker) => worker.end(outcome));
    this.attempts = this.attempts.filter((other) => other !== attempt);
  }

  async #exchange<Body>(request: Request, view?: View<Body>): Promise<Comparison<Response<Body>>> {
    const responses = await Promise.all([
      this.#servers[0].send<Body>(request),
      this.#servers[1].send<Body>({ ...request, path: this.#comparer.translate(request.path) }),
    ]);
    const [released, current] = responses.map(({ status, body }) => ({
      status,
      body: view === undefined || status >= 300 ? body : view(body),
    }));
    return [responses[0], this.#comparer.compare(released, current, `${request.method} ${request.path} `)];
  }
}

type Comparison<Value> = readonly [released: Value, differences: readonly string[]];

/** `read` returns undefined while the release is still changing. Either build may be the slower one. */
export function converge<Value>(
  description: string,
  read: () => Promise<Comparison<Value> | undefined>,
): Promise<Value> {
  let reads = 0;
  const probe = async (): Promise<Value | undefined> => {
    const [value, differences = []] = (await read()) ?? [];
    if (differences.length === 0) return value;
    reads += 1;
    if (reads >= READS_MAX) assertNoDifferences(differences);
    return undefined;
  };
  return until(`${description} settles`, probe, 3 * TIMEOUT_MS);
}

function assertNoDifferences(differences: readonly string[]): void {
  if (differences.length > 0) throw new DifferenceError(differences.slice(0, 10).join('\n'));
}

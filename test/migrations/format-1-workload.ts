/**
 * A random workload for the pinned state machine of data format 1. It simulates
 * clients, nodes and the leader. `open` rows are unfinished attempts, and `later` rows are timers.
 */
import { type Random, seededRandom } from '../../src/base/random.ts';
import type { Job } from '../../src/jobs/job.ts';
import { DEFAULT_RETRY } from '../../src/jobs/runs/retry.ts';
import type { OldRow } from '../../src/scheduler/state/format-1/old-rows.ts';
import type { Command, Target } from '../../src/scheduler/state/model/command.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import { FrozenMachine } from '../scheduler/frozen-machine.ts';

const WITH_RETRIES = { retries: 2, retry: { ...DEFAULT_RETRY, delayMs: 20_000 } };
const MINUTELY = { schedule: '0 * * * * *', timezone: 'Europe/Berlin' };
const JOBS: Readonly<Record<string, Partial<Job>>> = {
  mail: { ...WITH_RETRIES, keepRuns: 2 },
  keyed: { ...WITH_RETRIES, keyConcurrency: 2, keyRate: { count: 3, perMs: 60_000 } },
  serial: { ...MINUTELY, concurrency: 'queue-all' },
  queued: { ...MINUTELY, concurrency: 'queue', keepRuns: 1 },
  fleet: { ...WITH_RETRIES, targets: 3 },
  limited: { ...WITH_RETRIES, limits: { db: 1 } },
  child: { after: ['mail'] },
  joined: { after: ['child', 'queued'] },
};

export class OldWorkload extends FrozenMachine {
  readonly targets: readonly Target[] = ['n1', 'n2', 'n3'].map((node) => this.node(node));
  readonly random: Random;

  constructor(level: number, seed: number) {
    super(level);
    this.random = seededRandom(seed);
    this.submit({ type: 'set-limit', name: 'db', units: 2 });
    for (const name of Object.keys(JOBS)) this.#saveJob(name);
  }

  oldRows(): Map<string, OldRow> {
    return this.rows() as Map<string, OldRow>;
  }

  work(steps: number): void {
    for (let step = 0; step < steps; step += 1) {
      this.nowMs += this.#pick([0, 1, 500, 15_000]);
      this.#sendRandomRequest(this.#pick(Object.keys(JOBS)));
      if (this.random() < 0.4) this.#actAsLeader();
    }
    this.flush();
  }

  /** Starts a purge and a deletion that are too large for one entry. */
  removeMany(): void {
    const runs = Array.from({ length: 130 }, (_, index) => ({ terms: index % 2 === 0 ? { delayMs: 90_000 } : {} }));
    for (const name of ['keyed', 'limited']) this.submit({ type: 'run-jobs', name, runs, isLast: true });
    if (this.state.meta.featureLevel === 10) this.submit({ type: 'purge-queue', name: 'keyed', only: null });
    this.submit({ type: 'delete-job', name: 'limited' });
    this.flush();
  }

  #sendRandomRequest(name: string): void {
    const draw = this.random();
    if (this.uid(name) === undefined) this.#saveJob(name);
    else if (draw < 0.15 && ['limited', 'fleet'].includes(name)) this.submit({ type: 'delete-job', name });
    else if (draw < 0.1) this.#saveJob(name, { keyConcurrency: this.#pick([1, 3]) });
    else if (draw < 0.4 || this.state.meta.featureLevel < 9) this.submit({ type: 'run-job', name });
    else this.submit({ type: 'run-jobs', name, runs: [this.#randomRun(), this.#randomRun()], isLast: true });
  }

  #randomRun() {
    const terms = {
      ...this.#pick([{}, {}, { delayMs: 9_000 }, { delayMs: 2_000 }, { delayMs: 300_000 }]),
      ...this.#pick([{}, { concurrencyKey: 'a' }, { concurrencyKey: 'a' }, { concurrencyKey: 'b' }]),
      ...this.#pick([{}, {}, { priority: 3 }, { key: this.#pick(['x', 'y']), keyForMs: 600_000 }]),
    };
    const payload = { executor: 'shell', executorConfig: { payload: btoa('{"order":31}') } };
    return { terms, ...this.#pick([{}, { change: payload }, { change: { node: 'n2' } }]) };
  }

  #actAsLeader(): void {
    const { nowMs } = this;
    for (const [key, row] of this.oldRows()) {
      if (this.random() < 0.6) continue;
      const [, first = '', second = ''] = key.split('/');
      if (row.type === 'open') this.finish(first, this.#pick(['succeeded', 'failed', 'failed', 'lost']));
      else if (row.type === 'job') this.fire(row.uid);
      else if (row.type === 'purge') this.apply({ type: 'purge', nowMs, uid: keys.uidAtEnd(key) });
      else if (row.type === 'later' && Number(first) <= nowMs) this.apply({ type: 'end-delays', nowMs, ids: [second] });
      else if (row.type === 'run' && this.random() < 0.01) this.submit({ type: 'stop-run', run: row.id });
      if (row.type !== 'wait' || row.fromMs > nowMs || row.isBehind === true) continue;
      const id = { run: row.run, ordinal: row.ordinal };
      const targets = this.targets.slice(0, this.run(row.run)?.job === 'fleet' ? 3 : 1);
      if (row.phase === 'backoff') this.apply({ type: 'end-backoffs', nowMs, waits: [id] } as unknown as Command);
      else if (row.untilMs <= nowMs)
        this.apply({ type: 'expire', nowMs, waits: [{ ...id, lack: { matching: 0, full: 0, drained: 0 } }] });
      else if (this.random() < 0.6) this.apply({ type: 'assign', nowMs, items: [{ ...id, targets }] });
    }
  }

  #saveJob(name: string, changes: Partial<Job> = {}): void {
    // Below level 10, the leader removes key limits from a job before it proposes it.
    const unsupported = this.state.meta.featureLevel < 10 && { keyConcurrency: 1, keyRate: null };
    this.put({ name, targets: 1, ...JOBS[name], ...changes, ...unsupported });
  }

  #pick<const Value>(values: readonly Value[]): Value {
    return values[Math.floor(this.random() * values.length)] as Value;
  }
}

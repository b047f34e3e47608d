/** A virtual cluster of three nodes, or three workers, in which each attempt of the job `mail` lasts until the test ends it. */
import type { AttemptSpec, Ending, Executor } from '../../src/executors/executor.ts';
import { partsOfRun } from '../../src/jobs/ids.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import { findRun } from '../../src/scheduler/state/model/run-lookup.ts';
import { hasEnded } from '../../src/scheduler/state/model/run-row.ts';
import { inputOf } from './webhook-job.ts';
import { WorkerCluster } from './workers/worker-cluster.ts';

export const NODES = 3;

type Outcome = 'succeeded' | 'failed' | 'cancelled';

export interface Attempt {
  readonly run: string;
  readonly node: string;
  /** The payload that the executor or handler receives. Empty if there is none. */
  readonly payload: string;
  outcome?: Outcome;
  end(outcome: Outcome): void;
}

const PAYLOAD_OF: Readonly<Record<string, (task: AttemptSpec) => string>> = {
  shell: ({ config }) => Buffer.from(String(config['payload'] ?? ''), 'base64').toString(),
  function: (task) => inputOf(task).replace(/^null$/, ''),
  http: ({ config }) => String(config['body'] ?? ''),
  nats: ({ config }) => String(config['message'] ?? ''),
};
const NO_OUTPUT: Omit<Ending, 'outcome'> = {
  ...{ reason: '', exitCode: null, signal: null },
  ...{ result: null, output: new Uint8Array(0), outputBytes: 0 },
};

export class HeldAttempts {
  /** The attempts of `mail`, in start order. */
  readonly attempts: Attempt[] = [];
  /** The attempts of other jobs, which succeed at once. */
  readonly otherTasks: AttemptSpec[] = [];
  readonly fixture = new WorkerCluster({
    moreAgents: NODES - 2,
    executors: { executorKinds: Object.keys(PAYLOAD_OF), executor: ({ id }) => this.#executor(id) },
  });

  startWorkers(): void {
    for (let index = 0; index < NODES; index += 1)
      this.fixture.work(async (_process, input, { run, signal }) => {
        const outcome = await new Promise<Outcome>((resolve) => {
          const attempt = this.#hold(run, `w${index}`, input === undefined ? '' : JSON.stringify(input), resolve);
          signal.addEventListener('abort', () => attempt.end('cancelled'));
        });
        if (outcome !== 'succeeded') throw new Error(outcome);
      });
  }

  /** The runs of `mail`, in creation order. */
  runs(): string[] {
    const { state, replica } = this.fixture.cluster;
    const uid = state.get(keys.name('mail'))?.uid;
    return replica.runIds.filter((id) => partsOfRun(id)[0] === uid);
  }

  running(): Attempt[] {
    return this.attempts.filter(({ outcome }) => outcome === undefined);
  }

  /** Ends each attempt of the run with `outcome`, until the run has ended. */
  finish(id: string, outcome?: Outcome): Promise<void> {
    return this.fixture.until(() => {
      for (const attempt of this.running()) if (attempt.run === id && outcome !== undefined) attempt.end(outcome);
      const run = findRun(this.fixture.cluster.state, id);
      return run !== undefined && hasEnded(run);
    }, 20_000);
  }

  #hold(run: string, node: string, payload: string, onEnd: (outcome: Outcome) => void): Attempt {
    const attempt: Attempt = {
      ...{ run, node, payload },
      end(outcome) {
        if (attempt.outcome === undefined) queueMicrotask(() => onEnd(outcome));
        attempt.outcome ??= outcome;
      },
    };
    this.attempts.push(attempt);
    return attempt;
  }

  #executor(node: string): Executor {
    const runningAttempts = new Map<string, Attempt>();
    return {
      start: (task, onEnd) => {
        const end = (outcome: Outcome): void => {
          runningAttempts.delete(task.execution);
          onEnd({ ...NO_OUTPUT, outcome });
        };
        if (task.job === 'mail') {
          runningAttempts.set(task.execution, this.#hold(task.run, node, PAYLOAD_OF[task.executor]?.(task) ?? '', end));
          return;
        }
        this.otherTasks.push(task);
        queueMicrotask(() => end('succeeded'));
      },
      cancel: (execution) => runningAttempts.get(execution)?.end('cancelled'),
      close: () => Promise.resolve(),
    };
  }
}

/** Runs the sequence of one seed: random operations, then all remaining work, then a comparison of the outcomes. */
import { releasedMain } from '../helpers/released-build.ts';
import { NATS_SCENARIO } from './nats-scenario.ts';
import { inspectJob, type Scenario, startAttempt, succeedAttempt } from './operations.ts';
import { QUEUE_SCENARIO } from './queue-scenario.ts';
import { SCHEDULE_SCENARIO } from './schedule-scenario.ts';
import { Sequence } from './sequence.ts';
import { type Pair, type Server, startServer } from './server.ts';
import { inspectWorkflows, WORKFLOW_SCENARIO } from './workflow-scenario.ts';

/** Chosen so that they reach all required features together. */
export const CI_SEEDS: readonly number[] = [1, 4, 6, 7, 8, 9, 10, 11];

const SCENARIOS = [SCHEDULE_SCENARIO, QUEUE_SCENARIO, WORKFLOW_SCENARIO, QUEUE_SCENARIO];
const TRACE_LINES = 15;

export function scenarioOf(seed: number): Scenario {
  if (seed % 11 === 0) return NATS_SCENARIO;
  return SCENARIOS[seed % SCENARIOS.length] as Scenario;
}

/** `main` replaces the current build. */
export async function startServers(main?: string): Promise<Pair<Server>> {
  return Promise.all([startServer(await releasedMain()), startServer(main)]);
}

/** Returns the features that the sequence reached. A pair of servers can run each seed once. */
export async function runSequence(servers: Pair<Server>, seed: number): Promise<ReadonlySet<string>> {
  const { name, steps, setUp, operations } = scenarioOf(seed);
  const weighted = operations.flatMap(([weight, operation]) => Array.from({ length: weight }, () => operation));
  const sequence = new Sequence(servers, seed);
  try {
    await setUp(sequence);
    await sequence.settle();
    for (let done = 0; done < steps;) {
      if ((await sequence.pick(weighted)?.(sequence)) === false) continue;
      await sequence.settle();
      done += 1;
    }
    while ((await succeedAttempt(sequence)) !== false || (await startAttempt(sequence)) !== false)
      await sequence.settle();
    for (const { id } of sequence.runs) await sequence.read(`/v1/runs/${id}`);
    for (const job of sequence.jobs) await inspectJob(sequence, job);
    await inspectWorkflows(sequence);
    return sequence.reached;
  } catch (cause) {
    const lines = [
      `seed ${seed} (${name}), step ${sequence.trace.length}:`,
      cause instanceof Error ? cause.message : String(cause),
      'Last steps:',
      ...sequence.trace.map((line, index) => `  ${index + 1}. ${line}`).slice(-TRACE_LINES),
      `Replay: DIFFERENTIAL_SEED=${seed} npm test -- differential/differential`,
    ];
    throw new Error(lines.join('\n'), { cause });
  }
}

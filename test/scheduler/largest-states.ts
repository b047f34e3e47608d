/** The largest states that the limits allow, in which `largest-entries.ts` builds its commands. */
import type { Finish } from '../../src/jobs/execution.ts';
import type { Job } from '../../src/jobs/job.ts';
import { RUN_TARGETS_MAX } from '../../src/jobs/placement/placement.ts';
import type { EnqueueOptions } from '../../src/jobs/runs/enqueue-options.ts';
import { CHILDREN_MAX } from '../../src/scheduler/state/jobs/apply-jobs.ts';
import { COMMAND_ITEMS_MAX, FINISHES_MAX, type Target } from '../../src/scheduler/state/model/command.ts';
import { type Machine, MINUTE_MS, makeFinish } from './machine.ts';
import { settle } from './workflow-graph.ts';

export function generate<Item>(count: number, make: (index: number) => Item): Item[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

export function addNodes(machine: Machine, count = RUN_TARGETS_MAX): Target[] {
  return generate(count, (index) => machine.node(`n${index}`, { slots: 10_000 }));
}

/** Creates a parent with the maximum number of children, and returns the children. */
export function putParentAndChildren(machine: Machine): readonly Partial<Job>[] {
  machine.put({ name: 'parent' });
  const children = generate(CHILDREN_MAX, (index) => ({ name: `child-${index}`, schedule: '', parentJob: 'parent' }));
  for (const child of children) machine.put(child);
  return children;
}

/** A workflow run in which all children of the root are waiting for a slot. */
export function largeWorkflow(machine: Machine, outcome: 'succeeded' | 'failed' = 'succeeded'): string {
  putParentAndChildren(machine);
  addNodes(machine, 1);
  const run = startRun(machine, 'parent');
  machine.finish(`${run}-0-1`, outcome);
  settle(machine);
  return machine.run(run)?.workflow?.id as string;
}

/** Starts runs of one job on the maximum number of targets. */
export function runOnAllNodes(machine: Machine, runs: number): readonly string[] {
  addNodes(machine);
  machine.put({ name: 'everywhere' });
  return generate(runs, () => startRun(machine, 'everywhere'));
}

export function startRun(machine: Machine, name: string, terms: EnqueueOptions = {}): string {
  const created = machine.submit({ type: 'run-job', name, terms });
  if (created.type !== 'run') throw new Error(JSON.stringify(created));
  return created.run.id;
}

/** Creates as many pending runs as one command can list. */
export function createPendingRuns(machine: Machine): readonly string[] {
  const [target] = addNodes(machine, 1);
  machine.apply({ type: 'close-session', nowMs: machine.nowMs, ...(target as Target), hasLeft: false });
  return generate(COMMAND_ITEMS_MAX, (index) => {
    machine.put({ name: `job-${index}` });
    return startRun(machine, `job-${index}`);
  });
}

/** Creates a job with many finished runs of many attempts, and returns finishes for further, active runs. */
export function createRunHistory(machine: Machine, job: Partial<Job>): readonly Finish[] {
  const targets = addNodes(machine, 50);
  machine.put(job);
  const name = job.name as string;
  for (const run of generate(60, () => startRun(machine, name))) {
    const finishes = targets.map((_, ordinal) => makeFinish(`${run}-${ordinal}-1`, 'failed'));
    machine.apply({ type: 'finish', nowMs: machine.nowMs, finishes });
  }
  for (const { node } of targets.slice(1)) machine.roster.setLive(node, false);
  return generate(FINISHES_MAX, () => makeFinish(`${startRun(machine, name)}-0-1`, 'failed'));
}

/** Returns the uid of a job whose waiting runs each have a key, a concurrency key and a batch to update. */
export function keyedBacklog(machine: Machine): string {
  const uid = machine.put({ name: 'job' });
  const runs = generate(2 * COMMAND_ITEMS_MAX, (index) => ({
    terms: { key: String(index), keyForMs: MINUTE_MS, concurrencyKey: String(index) },
  }));
  machine.submit({ type: 'run-jobs', name: 'job', runs, isLast: true });
  return uid;
}

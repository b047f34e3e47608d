import assert from 'node:assert/strict';
import { type MergedStep, mergeStep } from '../../src/api/workflows/merge-steps.ts';
import type { Job } from '../../src/jobs/job.ts';
import { backfillSteps } from '../../src/scheduler/leader/backfill-steps.ts';
import { COMMAND_ITEMS_MAX } from '../../src/scheduler/state/model/command.ts';
import type { Intent } from '../../src/scheduler/state/model/intent.ts';
import type { WorkflowRow } from '../../src/scheduler/state/model/workflow-rows.ts';
import { findWorkflow, stepsOf, workflowView } from '../../src/scheduler/state/model/workflow-views.ts';
import { machineWithPast } from '../helpers/cluster-past.ts';
import { checkState } from './invariants.ts';
import type { Machine, RunWithState } from './machine.ts';

export const HOUR_MS = 3_600_000;
export const DAY_MS = 24 * HOUR_MS;

/** Applies what the leader would propose for deferred children and due timers. */
export function settle(machine: Machine): void {
  for (let rounds = 0; ; rounds += 1) {
    const { nowMs } = machine;
    const ids = machine.timers().flatMap(([id, atMs]) => (atMs <= nowMs ? [id] : []));
    if (ids.length === 0) return;
    assert.ok(rounds < 1_000, `these timers keep firing: ${ids}`);
    const steps = backfillSteps(machine.schedules, machine.state, { contain: (_uid, _step, run) => run() }, ids);
    machine.apply({ type: 'end-delays', nowMs, ids: ids.slice(0, COMMAND_ITEMS_MAX), ...steps });
  }
}

/** Creates a dependency graph from jobs by name. A string lists the job's parents; an empty one makes a manual job. */
export function graph(jobs: Record<string, string | Partial<Job>>, machine = machineWithPast()) {
  const target = machine.node('n1', { slots: 10_000 });
  const put = (name: string, job: string | Partial<Job>) =>
    machine.put({ name, ...(typeof job !== 'string' ? job : job === '' ? {} : { after: job.split(', ') }) });
  for (const [name, job] of Object.entries(jobs)) put(name, job);
  const check = () => {
    settle(machine);
    checkState(machine);
  };
  const submit = (intent: Intent) => {
    const result = machine.submit(intent);
    check();
    return result;
  };
  const uid = (name: string) => machine.uid(name) as string;
  /** The job's active runs, oldest first, optionally filtered by workflow run ID or run ID. */
  const active = (name: string, workflow?: string) =>
    machine
      .openRuns(uid(name))
      .filter((run) => workflow === undefined || run.workflow?.id === workflow || run.id === workflow)
      .reverse();
  const row = (id: string) => findWorkflow(machine.state, id) as WorkflowRow;
  /** One step per job, as clients see them. */
  const mergedSteps = (id: string) => {
    const steps = new Map<string, MergedStep>();
    const rows = [...stepsOf(machine.state, row(id))].reverse();
    for (const step of [...rows.filter(({ branch }) => !branch), ...rows.filter(({ branch }) => branch)])
      steps.set(step.job, mergeStep(steps.get(step.job), step));
    return [...steps.values()].map((step) => ({
      ...step,
      state: step.state === 'active' ? machine.run(step.run as string)?.state : step.state,
    }));
  };
  const newestWorkflowId = (name: string) => active(name).at(-1)?.workflow?.id as string;
  return {
    ...{ machine, put, submit, uid, active, check },
    view: (id: string) => workflowView(machine.state, row(id)),
    step: (id: string, name: string) => mergedSteps(id).find(({ job }) => job === name),
    /** Such as `{ a: 'succeeded', b: 'skipped paused' }`. */
    steps: (id: string) =>
      Object.fromEntries(mergedSteps(id).map(({ job, state, reason }) => [job, reason ? `${state} ${reason}` : state])),
    /** Returns the id of the workflow run. */
    start(name: string, request: Partial<Extract<Intent, { type: 'run-job' }>> = {}) {
      assert.equal(submit({ type: 'run-job', name, ...request }).type, 'run');
      return newestWorkflowId(name);
    },
    fire(name: string) {
      machine.fire(uid(name));
      check();
      return newestWorkflowId(name);
    },
    /** Ends the job's oldest active run, a millisecond later, and returns it. */
    end(name: string, outcome: 'succeeded' | 'failed' | 'cancelled' = 'succeeded', workflow?: string) {
      const [run] = active(name, workflow);
      assert.ok(run !== undefined, `${name} has an active run`);
      machine.nowMs += 1;
      const { nowMs } = machine;
      if (run.state === 'pending')
        machine.apply({ type: 'assign', nowMs, items: [{ run: run.id, ordinal: null, targets: [target] }] });
      machine.finish(`${run.id}-0-1`, outcome, { result: JSON.stringify(run.id) });
      check();
      return machine.run(run.id) as RunWithState;
    },
    advance(ms: number) {
      machine.nowMs += ms;
      check();
    },
  };
}

export const DIAMOND = { a: '', b: 'a', c: 'a', d: 'b, c' };

export function parentRuns(run: RunWithState | undefined) {
  return run?.parents?.map((parent) => parent.run).sort();
}

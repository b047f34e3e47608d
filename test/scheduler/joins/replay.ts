/** Applies the events of an ordering to the real state machine, and describes its state in the model's terms. */
import assert from 'node:assert/strict';
import type { Target } from '../../../src/scheduler/state/model/command.ts';
import type { Intent } from '../../../src/scheduler/state/model/intent.ts';
import { workOfRun } from '../../../src/scheduler/state/model/owed-work.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { entriesOf } from '../../../src/scheduler/state/model/sorted-index.ts';
import type { Slot, StepRow } from '../../../src/scheduler/state/model/workflow-rows.ts';
import { findWorkflow, ownStateOf } from '../../../src/scheduler/state/model/workflow-views.ts';
import { Machine, NOON_MS } from '../machine.ts';
import { DAY_MS, HOUR_MS } from '../workflow-graph.ts';
import { editedGraph, type Graph, isOpen, isUndone, Model, type World } from './model.ts';
import { type Event, endsAtOnce, rootsOf } from './orderings.ts';

export interface Seen {
  /** Each run, with its parent runs. */
  readonly runs: readonly string[];
  /** The steps that are not waiting for parents in their own workflow run. */
  readonly steps: readonly string[];
  /** Compared only while nothing runs. */
  readonly owed: readonly string[];
  readonly owedJoins: readonly string[];
  /** The workflow runs whose own steps make them `succeeded`. */
  readonly succeeded: readonly string[];
}

export function seenInModel(graph: Graph, world: World): Seen {
  const runs = Object.entries(world.runs);
  const steps = world.flows.flatMap(({ id, steps: own }) =>
    Object.entries(own).flatMap(([job, { state, continuedIn, completedIn }]) =>
      state === 'undecided' ? [] : `${job}@${id} ${state} ${continuedIn ?? completedIn ?? ''}`,
    ),
  );
  const owed = runs.some(([, { state }]) => state === 'active') ? [] : new Model(graph, world).owed();
  const owedJoins = world.flows.flatMap(({ id, steps: own }) =>
    Object.entries(own).flatMap(([job, { isOwed }]) => (isOwed ? `${job}@${id}` : [])),
  );
  const succeeded = world.flows.filter(
    ({ steps: own }) => !Object.values(own).some((step) => isOpen(step) || isUndone(step)),
  );
  return {
    runs: runs.map(([id, { parents }]) => `${id} ${parents}`).sort(),
    steps: steps.sort(),
    owed: owed.sort(),
    owedJoins: owedJoins.sort(),
    succeeded: succeeded.map(({ id }) => id),
  };
}

const UNDO = new Error('undo');

export class Replay {
  readonly machine: Machine;
  readonly #graph: Graph;
  readonly #target: Target;
  /** The model's names of workflow runs and runs, by ID. */
  readonly #flows = new Map<string, string>();
  readonly #runs = new Map<string, string>();
  #day = 0;

  constructor(graph: Graph, machine = new Machine()) {
    this.machine = machine;
    this.#graph = graph;
    this.#target = machine.node('n1', { slots: 100 });
    this.#putJobs(Object.entries(graph.parents));
  }

  #putJobs(jobs: readonly (readonly [name: string, after: readonly string[]])[]): void {
    const graph = this.#graph;
    for (const [name, after] of jobs)
      this.machine.put({
        name,
        ...(after.length === 0 ? { schedule: '0 0 13 * * *', timezone: 'UTC' } : { after }),
        ...(after.length > 1 && { afterMatch: graph.match }),
        ...(name === graph.forbidsOverlap && { concurrency: 'forbid' }),
        ...(name === graph.needsApproval && { approveWithinMs: 5 * DAY_MS }),
      });
  }

  apply(event: Event): void {
    const { machine } = this;
    machine.nowMs += 1;
    this.#send(event);
    const { nowMs } = machine;
    const ids = [...this.#flows.keys()].filter((id) => machine.state.get(keys.workflow(id))?.cursor !== undefined);
    if (ids.length > 0) machine.apply({ type: 'end-delays', nowMs, ids });
    for (const [flow, { job, run, state }] of this.#steps()) {
      if (state !== 'active' || run === undefined) continue;
      if (machine.storedRun(run).isStopped) machine.finish(`${run}-0-1`, 'cancelled');
      if (this.#runs.has(run)) continue;
      let name = `${job}@${flow}`;
      while ([...this.#runs.values()].includes(name)) name += "'";
      this.#runs.set(run, name);
      machine.apply({ type: 'assign', nowMs, items: [{ run, ordinal: null, targets: [this.#target] }] });
      if (endsAtOnce(this.#graph, job)) machine.finish(`${run}-0-1`, 'succeeded');
    }
  }

  /** Applies the event, calls `inspect`, and rolls the state back. */
  tryOut(event: Event, inspect: () => void): void {
    const { machine } = this;
    const [nowMs, day, flows, runs] = [machine.nowMs, this.#day, this.#flows.size, this.#runs.size];
    try {
      machine.state.transact(() => {
        this.apply(event);
        inspect();
        throw UNDO;
      });
    } catch (error) {
      if (error !== UNDO) throw error;
    }
    [machine.nowMs, this.#day] = [nowMs, day];
    for (const id of [...this.#flows.keys()].slice(flows)) this.#flows.delete(id);
    for (const id of [...this.#runs.keys()].slice(runs)) this.#runs.delete(id);
  }

  /** What the joins' slots hold, which `seen` does not show. */
  waitingRuns(): string[] {
    const { machine } = this;
    const joins = Object.keys(this.#graph.parents).filter((job) => (this.#graph.parents[job]?.length ?? 0) > 1);
    return joins.flatMap((job) => {
      const uid = machine.uid(job) as string;
      const others = [...entriesOf(machine.state, keys.joins(uid))].flatMap(
        (slot) => machine.state.get(keys.join(uid, slot as Slot)) ?? [],
      );
      return [machine.status(uid), ...others].flatMap(({ arrived, blockedCycle: cycle }, at) => [
        ...arrived.map(({ run }) => `${job} ${at === 0} ${this.#runs.get(run)}`),
        ...(cycle
          ? [`${job} ${at === 0} ${this.#flows.get(cycle.id)} ${this.#flows.get(cycle.overtakenBy ?? '')}`]
          : []),
      ]);
    });
  }

  seen(): Seen {
    const { machine } = this;
    const runs = [...this.#runs].map(([id, name]) => [name, machine.storedRun(id)] as const);
    const steps = [...this.#steps()].flatMap(([flow, step]) => {
      const [state, link = ''] = [stateInModel(step), this.#flows.get(step.continuedIn ?? step.completedIn ?? '')];
      return state === 'waiting' ? [] : `${step.job}@${flow} ${state} ${link}`;
    });
    const owed = runs.some(([, run]) => run.finishedMs === undefined)
      ? []
      : runs.filter(([, run]) => {
          const work = workOfRun(machine.state, run);
          return run.phase === 'failed' && work.state === 'owed' && work.run === run.id;
        });
    return {
      runs: runs
        .map(([name, { parents = [] }]) => `${name} ${parents.map(({ run }) => this.#runs.get(run)).sort()}`)
        .sort(),
      steps: steps.sort(),
      owed: owed.map(([name]) => name).sort(),
      owedJoins: [...this.#steps()].flatMap(([flow, { job, isOwed }]) => (isOwed ? `${job}@${flow}` : [])).sort(),
      succeeded: [...this.#flows].flatMap(([id, name]) => {
        const row = findWorkflow(machine.state, id);
        return row && ownStateOf(row) === 'succeeded' ? name : [];
      }),
    };
  }

  #send({ type, job, flow }: Event): void {
    const { machine } = this;
    const [workflow = ''] = [...this.#flows].find(([, name]) => name === flow) ?? [];
    const run = (workflow && machine.state.get(keys.step(workflow, job))?.run) ?? '';
    const submit = (intent: Intent): void => {
      const result = machine.submit(intent, `request-${machine.state.meta.appliedIndex}`);
      if (result.type === 'refused') assert.fail(result.message);
    };
    const record = (root: string, name: string): void =>
      void this.#flows.set(machine.openRuns(machine.uid(root) as string)[0]?.workflow?.id as string, name);
    switch (type) {
      case 'day':
        machine.nowMs = NOON_MS + HOUR_MS + DAY_MS * this.#day++;
        for (const root of rootsOf(this.#graph)) {
          machine.nowMs += 1;
          machine.fire(machine.uid(root) as string);
          record(root, `${root}${this.#day}`);
        }
        return;
      case 'edit':
        return this.#putJobs(
          Object.entries(this.#graph.edited ?? {}).filter(
            ([name, after]) => `${after}` !== `${this.#graph.parents[name]}`,
          ),
        );
      case 'backfill':
        for (const name of job ? [job] : rootsOf(this.#graph)) {
          machine.nowMs += 1;
          submit({ type: 'run-job', name, scheduledAtMs: NOON_MS + HOUR_MS });
          record(name, `${flow}${name}`);
        }
        return;
      case 'manual':
        submit({ type: 'run-job', name: job });
        return record(job, flow);
      case 'pause':
      case 'resume':
        return submit({
          type: 'set-pause',
          of: { type: 'job', name: job },
          pause: type === 'pause' ? { untilMs: null, reason: '' } : null,
        });
      case 'approve':
      case 'reject':
      case 'mark':
        return submit({ type: 'mark-step', workflow, step: job, as: MARKS[type], reason: '' });
      case 'cancel':
        return submit({ type: 'cancel-workflow', workflow });
      case 'cancelled':
        return submit({ type: 'stop-run', run });
      case 'retry':
        return submit({ type: 'retry-workflow', workflow });
      case 'retry-run':
        return submit({ type: 'settle-failures', name: job, action: 'replay', runs: [run] });
      default:
        return machine.finish(`${run}-0-1`, type);
    }
  }

  *#steps(): Iterable<readonly [flow: string, step: StepRow]> {
    for (const job of Object.keys(editedGraph(this.#graph).parents))
      for (const [id, name] of this.#flows) {
        const step = this.machine.state.get(keys.step(id, job));
        if (step !== undefined) yield [name, step];
      }
  }
}

const MARKS = { approve: 'approved', reject: 'rejected', mark: 'succeeded' } as const;

function stateInModel({ state, match, awaitsApproval, reason }: StepRow): string {
  if (match !== undefined) return 'pairing';
  if (awaitsApproval) return 'approval';
  return reason === 'paused' || reason === 'overlap' ? reason : state;
}

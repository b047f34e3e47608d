/** The operations of a `FakeCluster` that take a selector. Each responds in one step. */

import { CodedError } from '../base/errors.ts';
import { PURGED_KINDS } from '../jobs/runs/queue-purge.ts';
import {
  behindKeys,
  byJob,
  inQueueOrder,
  isActive,
  isOwed,
  isSettled,
  listedRun,
  phaseOf,
  type SelectableRun,
} from './fake-listing.ts';
import { invalid, type LabelsOf, phasesOf, type Query, readerOf, readSelector } from './fake-selector.ts';
import { SAMPLE_MAX } from './scans.ts';

export interface SelectionHost<Run> {
  /** Oldest first. */
  readonly runs: Map<string, Run>;
  readonly labelsOf: LabelsOf;
  cancel(run: Run): void;
  add(queue: string, fields: Readonly<Record<string, unknown>>): Run;
  /** Called when a run's delay or snooze is cut short. */
  wake(run: Run): void;
  /** The runs that an unfinished batch or its follow-up needs. */
  neededRuns(): ReadonlySet<Run>;
}

const ACTIONS = ['cancel', 'retry', 'now', 'discard', 'delete'] as const;
type Action = (typeof ACTIONS)[number];

const OFFSET_MAX = 100_000;
const LIMIT_MAX = 1_000;
const LIMIT_DEFAULT = 100;

export class FakeSelection<Run extends SelectableRun> {
  readonly #host: SelectionHost<Run>;

  constructor(host: SelectionHost<Run>) {
    this.#host = host;
  }

  /** Returns undefined for any other operation. */
  respond(operation: string, { consistent: _consistent, ...query }: Query): object | undefined {
    if (operation === 'run-find') return this.#find(query);
    if (operation === 'run-page') return this.#page(query);
    if (operation === 'run-count') return this.#count(query);
    const action = ACTIONS.find((name) => operation === `runs-${name}`);
    return action && this.#act(action, query);
  }

  purge(name: string, { only, type, preview }: Query): object {
    const runs = this.#select({ job: name, phase: only ?? PURGED_KINDS.join(), ...(type !== undefined && { type }) });
    if (preview === 'true') return { name, runs: runs.length, sample: this.#list(runs.slice(0, SAMPLE_MAX)) };
    for (const run of runs) this.#host.cancel(run);
    const now = new Date().toISOString();
    return {
      name,
      only: only ?? null,
      type,
      runs: runs.length,
      remaining: 0,
      done: true,
      started_at: now,
      finished_at: now,
    };
  }

  #find({ payloads, limit = `${LIMIT_DEFAULT}`, cursor, ...selector }: Query): object {
    const size = wholeNumber('limit', limit, 1, LIMIT_MAX);
    // The cursor lists the remaining IDs, so that a caller may change runs while it iterates.
    const remaining = cursor ? new Set(cursor.split(',')) : undefined;
    const runs = this.#select(selector).filter(({ id }) => remaining?.has(id) ?? true);
    const isWaiting = phasesOf(selector).join() === 'waiting';
    const sorted = isWaiting ? this.#inQueueOrder(runs) : runs.reverse().sort(byJob);
    const others = sorted.splice(size).map(({ id }) => id);
    return { ...this.#step({ items: this.#list(sorted, payloads) }), next: others.join() || null };
  }

  #page({ payloads, offset = '0', limit = `${LIMIT_DEFAULT}`, order = 'queue', ...selector }: Query): object {
    const [start, size] = [wholeNumber('offset', offset, 0, OFFSET_MAX), wholeNumber('limit', limit, 1, LIMIT_MAX)];
    if (!['queue', 'newest', 'oldest'].includes(order)) throw invalid('order', order, 'queue, newest or oldest');
    const runs = this.#select(selector);
    const sorted = order === 'queue' ? this.#inQueueOrder(runs) : order === 'newest' ? runs.reverse() : runs;
    const items = this.#list(sorted.slice(start, start + size), payloads);
    return { items, total: runs.length };
  }

  #count({ by, ...selector }: Query): object {
    const read = by === undefined ? undefined : readerOf(by, this.#host.labelsOf);
    const runs = this.#select(selector);
    const groups = [...(read ? Map.groupBy(runs, (run) => read(run) || null) : [])].map(([value, members]) => ({
      value,
      count: members.length,
      failed_attempts: members.flatMap(({ outcomes }) => outcomes).filter(({ state }) => state === 'failed').length,
    }));
    return this.#step({ count: runs.length, groups: groups.sort((left, right) => right.count - left.count) });
  }

  #act(action: Action, { all, preview, as_scheduled: asScheduled, ...selector }: Query): object {
    if (all !== 'true' && Object.keys(selector).length === 0)
      throw new CodedError('invalid', 'select runs with a filter such as job, phase or header, or set all to true');
    const selected = this.#select(selector);
    const matched = selected.filter((run) => appliesTo(action, run, phasesOf(selector)));
    if (action === 'cancel') matched.reverse();
    if (action === 'now') matched.sort((left, right) => left.history.dueMs - right.history.dueMs);
    const conflicts = this.#conflicts(action, matched);
    const accepted = matched.filter((run) => !conflicts.has(run));
    const response = this.#step({
      matched: matched.length,
      changed: preview === 'true' ? 0 : accepted.length,
      skipped: conflicts.size === 0 ? {} : { conflict: conflicts.size },
      skipped_because: conflicts.values().next().value,
      sample: this.#list((preview === 'true' ? accepted : matched).slice(0, SAMPLE_MAX)),
      ...(action === 'delete' && {
        open_failures: accepted.filter(isOwed).length,
        purged_runs: 0,
        active_runs: selected.length - matched.length,
        ...(preview !== 'true' && { sample: [] }),
      }),
    });
    if (preview !== 'true') for (const run of accepted) this.#change(action, run, asScheduled === 'true');
    return response;
  }

  /** The runs that the action must skip, each with the reason. */
  #conflicts(action: Action, matched: readonly Run[]): Map<Run, string> {
    const keyOf = ({ queue, options }: Run): string => `${queue} ${options.type ?? ''} ${options.key}`;
    const held = new Set(this.#host.runs.values().filter(isActive).map(keyOf));
    const needed = this.#host.neededRuns();
    const conflicts = new Map<Run, string>();
    for (const run of matched) {
      if (action === 'delete' && needed.has(run)) conflicts.set(run, `an unfinished batch needs run ${run.id}`);
      if (action !== 'retry' || !run.options.key) continue;
      if (held.has(keyOf(run))) conflicts.set(run, `another run holds the key '${run.options.key}'`);
      held.add(keyOf(run));
    }
    return conflicts;
  }

  #change(action: Action, run: Run, isAsScheduled: boolean): void {
    const { history } = run;
    if (action === 'cancel') this.#host.cancel(run);
    else if (action === 'discard') history.isDiscarded = true;
    else if (action === 'delete') this.#host.runs.delete(run.id);
    else if (action === 'now') {
      history.dueMs = Date.now();
      this.#host.wake(run);
    } else {
      const { delay: _delay, at: _at, on_same_key: _policy, ...options } = run.options;
      const retry = this.#host.add(run.queue, { ...options, payload: run.payload });
      const keepsTime = isAsScheduled && run.outcomes.length === 0;
      retry.history.dueMs = Math.max(Date.now(), keepsTime ? history.dueMs : 0);
      retry.history.isRepair = isOwed(run);
      history.retriedAs = retry.id;
    }
  }

  #select(selector: Query): Run[] {
    const tests = readSelector(selector, this.#host.labelsOf);
    return [...this.#host.runs.values()].filter((run) => tests.every((test) => test(run)));
  }

  #inQueueOrder(runs: readonly Run[]): Run[] {
    return inQueueOrder(runs, behindKeys([...this.#host.runs.values()]));
  }

  #list(runs: readonly Run[], payloads?: string): object[] {
    const behind = behindKeys([...this.#host.runs.values()]);
    return runs.map((run) => listedRun(run, payloads === 'true', behind.has(run)));
  }

  #step(fields: object): object {
    return { ...fields, scanned: this.#host.runs.size, total: this.#host.runs.size, next: null };
  }
}

function appliesTo(action: Action, run: SelectableRun, phases: readonly string[]): boolean {
  const isOpen = isOwed(run) && (run.state === 'failed' || phases.includes('owed'));
  switch (action) {
    case 'cancel':
      return isActive(run);
    case 'now':
      return phaseOf(run) === 'delayed' || phaseOf(run) === 'retrying';
    case 'retry':
      return isOpen || (run.state === 'cancelled' && phases.includes('cancelled') && !isSettled(run));
    case 'discard':
      return isOpen;
    case 'delete':
      return !isActive(run);
  }
}

function wholeNumber(field: string, text: string, low: number, high: number): number {
  if (/^\d+$/.test(text) && Number(text) >= low && Number(text) <= high) return Number(text);
  throw invalid(field, text, `a whole number from ${low} to ${high}`);
}

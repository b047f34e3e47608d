/** Previews or applies a bulk action on the runs of a selector, and prints its totals. */
import type { Command } from 'commander';
import type { ListedRun, RepeatedRuns } from '../../../api/runs/schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { parseReply } from '../../../client/client.ts';
import { type BulkResult, changeRuns, SAMPLE_MAX } from '../../../client/scans.ts';
import { relativeTime, tableWithAttributes } from './output.ts';
import { withProgress } from './scan-progress.ts';
import {
  addSelectorFlags,
  hasFilterBeyond,
  noteNoMatch,
  type Query,
  type SelectorFlags,
  selectorQuery,
} from './selector-flags.ts';
import { cellText, type Session } from './session.ts';
import type { Ask } from './typed-calls.ts';

export interface BulkFlags extends SelectorFlags {
  readonly all?: boolean;
  readonly dryRun?: boolean;
  readonly asScheduled?: boolean;
}

export const DRY_RUN = ['--dry-run', 'show the number of affected runs and a sample, and change nothing'] as const;

export const AS_SCHEDULED = [
  '--as-scheduled',
  "keep due times in the future, and run one at a time if the job's concurrency forbids overlaps",
] as const;

export function retryQuery({ asScheduled }: Pick<BulkFlags, 'asScheduled'>): Query {
  return asScheduled ? { as_scheduled: 'true' } : {};
}

const PARTICIPLES = {
  cancel: 'cancelled',
  retry: 'retried',
  now: 'made due',
  discard: 'discarded',
  delete: 'deleted',
} as const;
type Action = keyof typeof PARTICIPLES;

/** Reasons for skipping a run that has moved on by itself, which is no failure. */
const OVERTAKEN = ['phase-changed', 'gone', 'already-done'];

export function addBulkFlags(command: Command): Command {
  return addSelectorFlags(command.option(...DRY_RUN)).option(
    '--all',
    'act on every matching run, even with no filter other than --job or --label',
  );
}

/** Whether the flags say which runs of the jobs are meant. `--job` or `--label` alone may be an unfinished command. */
export function selectsRuns(flags: BulkFlags): boolean {
  // A preview changes nothing, so any filter is enough.
  if (flags.dryRun && hasFilterBeyond(flags)) return true;
  return flags.all === true || hasFilterBeyond(flags, 'job', 'label');
}

/** These flags cannot be combined with run IDs. */
export function hasBulkFlags(flags: BulkFlags): boolean {
  return flags.all === true || flags.dryRun === true || Object.keys(selectorQuery(flags)).length > 0;
}

export function bulkQuery(flags: BulkFlags): Query {
  return { ...selectorQuery(flags), ...retryQuery(flags), ...(flags.all && { all: 'true' }) };
}

/** Returns the exit code: 1 if a run was refused, or if a retry is incomplete because of retention. */
export async function bulkAction(session: Session, action: Action, flags: BulkFlags): Promise<number> {
  const query = bulkQuery(flags);
  const noteIfEmpty = (result: BulkResult): BulkResult => {
    if (result.matched === 0) noteNoMatch(session, flags);
    return result;
  };
  if (flags.dryRun) return printPreview(session, action, noteIfEmpty(await previewOf(session, action, query)));
  const dropped = new DroppedFailures();
  const doneText = (count: number): string => `${pluralize(count, 'run')} ${PARTICIPLES[action]}`;
  let changed = 0;
  const total = await withProgress(session, (ask) =>
    changeRuns(dropped.watch(ask), { operation: `runs-${action}`, query }, (part) => {
      changed = part.changed;
    }),
  ).catch((error: unknown) => {
    if (error instanceof CodedError && changed > 0)
      session.warn(`stopped early, with at least ${doneText(changed)}. Repeat the command to continue`);
    throw error;
  });
  session.print(`${session.isJson ? JSON.stringify(total) : doneText(total.changed)}\n`);
  for (const [reason, count] of Object.entries(total.skipped))
    session.warn(`${pluralize(count, 'run')} skipped: ${reason}`);
  if (total.skipped_because !== undefined) session.warn(`for example, ${total.skipped_because}`);
  noteIfEmpty(total);
  if (action === 'delete') warnOfRemains(session, total);
  if (dropped.warn(session)) return 1;
  return Object.keys(total.skipped).every((reason) => OVERTAKEN.includes(reason)) ? 0 : 1;
}

/** Names the selected runs whose data a deletion does not reach. */
function warnOfRemains(session: Session, { active_runs: active = 0, skipped_payloads: unread = 0 }: Preview): void {
  if (active > 0) session.warn(`not deleted: ${pluralize(active, 'active run')}; use carillon run cancel first`);
  if (unread > 0) session.warn(`--text has not searched ${pluralize(unread, 'large payload')}`);
}

/** Collects the failures that retention has dropped from the responses to a retry. */
export class DroppedFailures {
  readonly #byJob = new Map<string, NonNullable<RepeatedRuns['dropped']>[number]>();

  watch(ask: Ask): Ask {
    return async (call) => {
      const reply = await ask(call);
      const { dropped }: Pick<RepeatedRuns, 'dropped'> = parseReply(reply);
      for (const one of dropped ?? []) this.#byJob.set(one.job, one);
      return reply;
    };
  }

  /** Returns whether there are any. */
  warn(session: Session): boolean {
    for (const { job, count, until } of this.#byJob.values()) {
      const lost = `job ${job} has dropped ${pluralize(count, 'failed run')}, the last from ${until}`;
      session.warn(`${lost}, which cannot be retried; see its keep_failures`);
    }
    return this.#byJob.size > 0;
  }
}

export function previewOf(session: Session, action: Action, query: Query): Promise<BulkResult> {
  return withProgress(session, (ask) =>
    changeRuns(ask, { operation: `runs-${action}`, query: { ...query, preview: 'true' } }),
  );
}

interface Preview extends Partial<Omit<BulkResult, 'sample'>> {
  /** Includes the skipped runs. */
  readonly matched: number;
  readonly sample: readonly Partial<ListedRun>[];
}

/** Adds up a list with `check_retry`. */
export async function previewOfList(runs: AsyncIterable<Partial<ListedRun>> | Iterable<ListedRun>): Promise<Preview> {
  const sample: Partial<ListedRun>[] = [];
  const skipped: Record<string, number> = {};
  let matched = 0;
  for await (const run of runs) {
    matched += 1;
    if (run.retry_obstacle !== undefined) skipped[run.retry_obstacle] = (skipped[run.retry_obstacle] ?? 0) + 1;
    else if (sample.length < SAMPLE_MAX) sample.push(run);
  }
  return { matched, skipped, sample };
}

export function printPreview(session: Session, action: Action, preview: Preview): 0 {
  const skipped = Object.entries(preview.skipped ?? {});
  const matched = skipped.reduce((left, [, count]) => left - count, preview.matched);
  const sample = preview.sample.slice(0, SAMPLE_MAX);
  const hasDueTimes = sample.some((run) => run.next_try_at ?? run.begins_at);
  const rows = sample.map((run) => [
    ...[run.id, run.job, run.phase, run.key ?? run.concurrency_key].map(cellText),
    relativeTime(run.finished_at ?? run.created_at, Date.now()),
    ...(hasDueTimes ? [relativeTime(run.next_try_at ?? run.begins_at ?? run.created_at, Date.now())] : []),
  ]);
  const list =
    rows.length === 0
      ? ''
      : tableWithAttributes(
          sample,
          'JOB',
          ['RUN', 'JOB', 'PHASE', 'KEY', 'WHEN', ...(hasDueTimes ? ['DUE'] : [])],
          rows,
          '',
        );
  const more = rows.length > 0 && matched > rows.length ? `and ${matched - rows.length} more\n` : '';
  const { open_failures, purged_runs, active_runs } = preview;
  const text = `${list}${more}dry run: ${pluralize(matched, 'run')} would be ${PARTICIPLES[action]}${describeLosses(preview)}`;
  const json = { matched, changed: 0, open_failures, purged_runs, active_runs, sample };
  session.print(`${session.isJson ? JSON.stringify(json) : text}\n`);
  for (const [reason, count] of skipped) session.warn(`${pluralize(count, 'run')} would be skipped: ${reason}`);
  if (preview.skipped_because !== undefined) session.warn(`for example, ${preview.skipped_because}`);
  if (action === 'delete') warnOfRemains(session, preview);
  return 0;
}

/** For a deletion: the runs whose work can no longer be repeated afterwards. */
export function describeLosses({ open_failures: failures = 0, purged_runs: purged = 0 }: Preview): string {
  return failures + purged === 0 ? '' : ` (${pluralize(failures, 'open failure')}, ${pluralize(purged, 'purged run')})`;
}

/** `carillon run cancel` cancels runs by ID or by selector; `carillon job stop` cancels all runs of a job. */
import type { Command } from 'commander';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { sizeOfBacklog } from '../../../jobs/runs/queue-purge.ts';
import { DEPRECATED_COMMANDS } from '../../deprecated-names.ts';
import { addBulkFlags, type BulkFlags, bulkAction, hasBulkFlags, selectsRuns } from '../common/bulk-action.ts';
import { readBacklog } from '../common/confirm.ts';
import { everyItem, fetchPages } from '../common/pages.ts';
import { awaitPurge, purgeText, startPurge } from '../common/purge.ts';
import { withProgress } from '../common/scan-progress.ts';
import { hasFilterBeyond, noteNoMatch, type Query, selectorQuery } from '../common/selector-flags.ts';
import { answerOf, type ClientFlags, forEachItem, type Session, sessionAction } from '../common/session.ts';
import type { Reply } from '../common/typed-calls.ts';
import { STOP_WAIT } from './wait.ts';

const STOPS_MAX = 1_000;
/** Bounds the IDs that `job stop` collects from a backlog that it cannot purge. */
const STOPPED_MAX = 200_000;

export function addRunStop(run: Command): void {
  const stop = run
    .command('cancel')
    .alias(DEPRECATED_COMMANDS['run cancel'])
    .description(
      "cancel runs: running ones get SIGTERM, then SIGKILL after the job's grace period; waiting ones never start",
    )
    .argument('[run...]', 'run IDs, as shown by carillon run list');
  sessionAction<BulkFlags>(addBulkFlags(stop), async (session, flags, ...ids) => {
    if (ids.length > 0 && !hasBulkFlags(flags)) return stopRuns(session, [ids]);
    if (ids.length > 0 || !selectsRuns(flags)) {
      const advice =
        flags.job === undefined
          ? ''
          : `; to cancel all runs of the job, use carillon job stop ${flags.job}${session.where}`;
      throw new CodedError(
        'invalid',
        `specify either run IDs or --key, another filter such as --phase, or --all${advice}`,
      );
    }
    if (flags.all || flags.dryRun || hasFilterBeyond(flags, 'job', 'key')) return bulkAction(session, 'cancel', flags);
    const keyed = await activeRuns(session, selectorQuery(flags), true);
    if (keyed.length === 0) session.note(`no active run has the key ${flags.key}`);
    if (keyed.length === 0) noteNoMatch(session, flags);
    return stopRuns(session, keyed);
  });
}

/** Lists of run IDs. Each is cancelled before the next, so that a freed key starts none of the runs behind it. */
type Waves = readonly (readonly string[])[];

/** For the forms that await and print each run. Returns IDs newest first, so that a freed slot starts none of them. */
async function activeRuns(session: Session, selector: Query, withDelayed: boolean): Promise<Waves> {
  const createdMs = new Map<string, number>();
  const behind = new Set<string>();
  const query = { ...selector, phase: `${withDelayed ? 'delayed,' : ''}waiting,running,retrying`, consistent: 'true' };
  await withProgress(session, async (ask) => {
    for await (const run of everyItem({ ask }, { operation: 'run-find', query })) {
      // A run behind its concurrency key has the phase `waiting`, but counts as delayed here.
      if (withDelayed || run.state !== 'delayed') createdMs.set(run.id, Date.parse(run.created_at));
      if (withDelayed && run.state === 'delayed' && run.reason === 'overlap') behind.add(run.id);
      if (createdMs.size === STOPPED_MAX) return;
    }
  });
  const ids = [...createdMs].sort(([, left], [, right]) => right - left).map(([id]) => id);
  return [ids.filter((id) => behind.has(id)), ids.filter((id) => !behind.has(id))].filter(({ length }) => length > 0);
}

interface JobStopFlags extends ClientFlags {
  readonly delayed?: boolean;
}

export function addJobStop(job: Command): void {
  const stop = job
    .command('stop')
    .description('cancel all pending and running runs of the given jobs')
    .argument('<name...>', 'job names')
    .option('--delayed', 'also cancel delayed runs, and runs waiting for their concurrency key');
  sessionAction<JobStopFlags>(stop, async (session, { delayed = false }, ...names) => {
    let exitCode = 0;
    const ofNames = await forEachItem(session, names, async (name) => {
      const isPurged = !session.isJson && (await purgeLargeBacklog(session, name, delayed));
      const ids = await activeRuns(session, { job: name }, delayed);
      // Count first: once its key is free, the next run is no longer delayed.
      const spared = delayed ? [] : await sparedNotes(session, name);
      exitCode = Math.max(exitCode, await stopRuns(session, ids));
      if (ids.flat().length === STOPPED_MAX)
        throw new CodedError(
          'too-large',
          `job ${name} may have more active runs: use carillon queue purge ${name}${session.where}`,
        );
      if (ids.length === 0 && !isPurged && !session.isJson) session.print(`job ${name} has no run to cancel\n`);
      for (const note of spared) session.note(note);
    });
    return Math.max(exitCode, ofNames);
  });
}

/**
 * Backlogs above these sizes are purged, with one line of output instead of one per run. Without `--delayed` the size is
 * higher, because a purge also cancels the runs that wait for their concurrency key.
 */
const PURGED_ABOVE = { all: 10_000, waiting: 100_000 };

/** Returns false if the backlog is small, or if the caller may stop runs but not purge them. */
async function purgeLargeBacklog(session: Session, name: string, withDelayed: boolean): Promise<boolean> {
  const only = withDelayed ? null : 'waiting';
  const backlog = await readBacklog(session, name);
  if (backlog === undefined || sizeOfBacklog(backlog, only) <= PURGED_ABOVE[only ?? 'all']) return false;
  // Without `max_backlog`, so many runs can only be waiting behind their keys, and these count as delayed here.
  if (!withDelayed && backlog.max_backlog === null) return false;
  const started = await startPurge(session, name, only).catch((error: unknown) => {
    if (error instanceof CodedError && ['forbidden', 'conflict'].includes(error.code)) return undefined;
    throw error;
  });
  if (started !== undefined) session.print(purgeText(await awaitPurge(session, started)));
  return started !== undefined;
}

async function sparedNotes(session: Session, job: string): Promise<readonly string[]> {
  const query = { job, state: 'delayed', consistent: 'true' };
  const { items } = await fetchPages(session, { operation: 'run-list', query }, STOPS_MAX);
  if (items.length === 0) return [];
  const isCut = items.length === STOPS_MAX;
  const total = isCut
    ? answerOf(await session.ask({ operation: 'run-list', query: { job, limit: '1' } })).omitted
    : undefined;
  const count = pluralize(total?.count ?? items.length, 'delayed run');
  const behind = total?.behind_key ?? items.filter(({ reason }) => reason === 'overlap').length;
  const next =
    behind === 0 ? [] : [`the next run of each concurrency key can start now; ${behind} had been waiting for a key`];
  return [
    ...next,
    `${count} of job ${job} will still start; to cancel them: carillon job stop ${job} --delayed${session.where}`,
  ];
}

async function stopRuns(session: Session, waves: Waves): Promise<number> {
  let exitCode = 0;
  for (const ids of waves)
    for (let from = 0; from < ids.length; from += STOPS_MAX)
      exitCode = Math.max(exitCode, await stopTogether(session, ids.slice(from, from + STOPS_MAX)));
  return exitCode;
}

/** Sends all requests concurrently, because each run may take its full grace period to exit. */
function stopTogether(session: Session, ids: readonly string[]): Promise<number> {
  const stopping = ids.map((id) => session.ask({ operation: 'run-stop', id, query: { timeout: STOP_WAIT } }));
  for (const one of stopping) one.catch(() => undefined);
  return forEachItem(session, stopping, async (one) => {
    const reply = await one;
    session.print(session.isJson ? `${reply.text}\n` : stateText(reply));
  });
}

/** Describes the result of a stop request. A run that had already finished keeps its state. */
function stateText(reply: Reply<'run-stop'>): string {
  const { run, cancel_outcome: outcome } = answerOf(reply);
  if (outcome === 'already-finished') return `run ${run.id} had already finished: ${run.state}\n`;
  return reply.status === 202 ? `run ${run.id} is being cancelled\n` : `run ${run.id}: ${run.state}\n`;
}

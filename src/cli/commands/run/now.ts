/** `carillon run now`: ends the delay or backoff of runs. */
import type { Command } from 'commander';
import type { Queue } from '../../../api/queues/schemas.ts';
import type { PromotedRuns } from '../../../api/repairs/schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import type { ClientCall } from '../../../client/client.ts';
import { retrying } from '../../../client/retry.ts';
import { stepsOf } from '../../../client/scans.ts';
import {
  addBulkFlags,
  type BulkFlags,
  bulkAction,
  hasBulkFlags,
  previewOf,
  printPreview,
  selectsRuns,
} from '../common/bulk-action.ts';
import { readBacklog } from '../common/confirm.ts';
import { hasFilterBeyond, type Query, selectorQuery } from '../common/selector-flags.ts';
import { answerOf, definedFields, forEachItem, type Session, sessionAction } from '../common/session.ts';
import type { Ask } from '../common/typed-calls.ts';

/** Short enough for proxies and NATS. */
const STEP = '3s';

export function addRunNow(run: Command): void {
  const now = run
    .command('now')
    .description('run delayed or retrying runs now; pauses, limits and the order per key still apply')
    .argument('[run...]', 'run IDs')
    .option('--delayed', 'delayed runs')
    .option('--retrying', 'runs in the backoff before a retry');
  addBulkFlags(now).addHelpText(
    'after',
    '\nUnless combined with a filter other than --job, --group, --delayed and --retrying, --key also matches concurrency keys.\n\nExamples:\n  carillon run now --job mail --retrying\n  carillon run now --job remind --key customer-7',
  );
  sessionAction<BulkFlags>(now, async (session, flags, ...ids) => {
    if (ids.length > 0 && !hasBulkFlags(flags)) return forEachItem(session, ids, (id) => runOne(session, id));
    const { job } = flags;
    const query = filterQuery(flags);
    const hasFilter = Object.keys(query).length > 0;
    const isGeneral =
      (flags.all === true && (job === undefined || flags.key === undefined)) ||
      hasFilterBeyond(flags, 'job', 'group', 'key');
    if (ids.length === 0 && isGeneral && (hasFilter || selectsRuns(flags))) return bulkAction(session, 'now', flags);
    if (ids.length > 0 || job === undefined || !hasFilter)
      throw new CodedError(
        'invalid',
        'specify either run IDs, or --job with --delayed, --retrying, --group or --key, another filter or --all',
      );
    if (flags.dryRun)
      return flags.key === undefined ? bulkAction(session, 'now', flags) : previewByEitherKey(session, flags);
    await runMatching(session, { operation: 'queue-run-now', name: job, query });
    return 0;
  });
}

/** `queue-run-now` matches both kinds of key, which no single selector does. */
async function previewByEitherKey(session: Session, { key = '', ...flags }: BulkFlags): Promise<number> {
  const preview = (keys: Query) => previewOf(session, 'now', { ...selectorQuery(flags), ...keys });
  const [byKey, byConcurrencyKey] = [await preview({ key }), await preview({ concurrency_key: key })];
  const byBoth = await preview({ key, concurrency_key: key });
  return printPreview(session, 'now', {
    matched: byKey.matched + byConcurrencyKey.matched - byBoth.matched,
    sample: [...byKey.sample, ...byConcurrencyKey.sample.filter((run) => run.key !== key)],
  });
}

function filterQuery({ delayed, retrying, group, key }: BulkFlags): Query {
  const only = delayed ? 'delayed' : retrying ? 'retrying' : undefined;
  return definedFields({ ...(delayed && retrying ? { all: 'true' } : { only }), group, key });
}

async function runOne(session: Session, id: string): Promise<void> {
  const result = answerOf(await session.ask({ operation: 'run-now', id }));
  const unchanged = `is not waiting for a delay or backoff: see carillon run show ${id}${session.where}`;
  await report(session, result, `run ${id} ${result.promoted === 0 ? unchanged : 'is due now'}`);
}

async function runMatching(session: Session, call: ClientCall): Promise<void> {
  const ask: Ask = retrying(session.ask, session.retryPolicy);
  const requestId = crypto.randomUUID();
  let total: PromotedRuns = { job: '', promoted: 0, next: null };
  for await (const part of stepsOf<PromotedRuns>(ask, {
    ...call,
    requestId,
    query: { ...call.query, timeout: STEP },
  })) {
    total = { ...part, promoted: total.promoted + part.promoted };
    if (total.next !== null) session.note(`${pluralize(total.promoted, 'run')} so far`);
  }
  const { job, promoted } = total;
  const due = `${pluralize(promoted, 'run')} of job ${job} ${promoted === 1 ? 'is' : 'are'} due now`;
  await report(session, total, promoted === 0 ? `job ${job} has no matching delayed or retrying runs` : due);
}

async function report(session: Session, result: PromotedRuns, text: string): Promise<void> {
  if (session.isJson) return session.print(`${JSON.stringify(result)}\n`);
  session.print(`${text}\n`);
  const queue = await readBacklog(session, result.job);
  const obstacle = queue && obstacleOf(queue);
  if (obstacle !== undefined) session.note(`job ${result.job} ${obstacle}`);
}

function obstacleOf({ disabled, paused, executor, workers }: Queue): string | undefined {
  if (disabled) return 'is disabled';
  if (paused !== null) return 'is paused';
  return executor === 'worker' && workers === 0 ? 'has no workers' : undefined;
}

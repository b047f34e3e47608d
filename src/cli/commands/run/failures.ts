import type { Command } from 'commander';
import { shorten } from '../../../api/json.ts';
import type { Attention } from '../../../api/problems/schemas.ts';
import type { Failures } from '../../../api/runs/schemas.ts';
import { metadataQuery } from '../common/name-values.ts';
import { duration, pastTime, relativeTime, staleCaveat, table } from '../common/output.ts';
import { answerOf, type ClientFlags, cellText, collect, sessionAction, wholeNumber } from '../common/session.ts';
import type { Reply } from '../common/typed-calls.ts';
import { attentionText, mostPressing, sharedCausesText } from './attention-text.ts';

type Failure = Failures['items'][number];

interface FailuresFlags extends ClientFlags {
  readonly since: string;
  readonly label?: readonly string[];
  readonly limit: string;
}

/** Maximum length of the ERROR column. `--json` shows a longer excerpt. */
const LINE_MAX = 100;
/** The API orders problems by kind, so the largest may be its last. */
const RANKED_MAX = '1000';

export function addRunFailures(run: Command): void {
  const failures = run
    .command('failures')
    .description(
      'list jobs with failed or missed runs, the largest current problems first; then what else needs attention now, such as failing attempts, backlogs and failed workflows',
    )
    .option('--since <time>', 'start of the period: 24h, 18:00 (cluster time zone) or RFC 3339', '24h')
    .option('--label <name=value>', 'filter by label (repeatable)', collect)
    .option('--limit <n>', 'maximum number of jobs, 1 to 500', '100')
    .addHelpText(
      'after',
      '\nExamples:\n  carillon run failures --label team=db\n  carillon run failures --since 18:00',
    );
  sessionAction<FailuresFlags>(failures, async (session, { since, label, limit }) => {
    const query = { ...metadataQuery(label), limit: String(wholeNumber('--limit', limit)) };
    const reply = await session.ask({ operation: 'failures', query: { since: pastTime('--since', since), ...query } });
    const attention = answerOf(
      await session.ask({ operation: 'attention', query: session.isJson ? query : { ...query, limit: RANKED_MAX } }),
    );
    session.print(
      session.isJson
        ? `${JSON.stringify({ ...answerOf(reply), attention })}\n`
        : failuresText(reply, mostPressing(attention, Number(query.limit)), session.where),
    );
    return 0;
  });
}

function failuresText(reply: Reply<'failures'>, attention: Attention, where: string): string {
  const items = ranked(answerOf(reply).items, attention);
  const [nowMs, caveat] = [Date.now(), staleCaveat(reply)];
  const problems = attentionText(attention, new Set(items.map(({ job }) => job)), nowMs);
  const shared = sharedCausesText(attention, nowMs);
  if (items.length > 0) return `${failuresTable(items, nowMs, where)}${problems && `\n${problems}`}${shared}${caveat}`;
  const nothing = caveat === '' ? 'nothing failed and no time was missed' : 'no failures are known to this server';
  return `${problems || `${nothing}\n`}${shared}${caveat}`;
}

/** Jobs with a current problem come first, in the order of their problems. */
function ranked(items: readonly Failure[], attention: Attention): readonly Failure[] {
  const jobs: readonly unknown[] = attention.items.flatMap(({ job, step }) => [job, step]);
  const rankOf = ({ job }: Failure): number => (jobs.includes(job) ? jobs.indexOf(job) : jobs.length);
  return items.toSorted((left, right) => rankOf(left) - rankOf(right));
}

function failuresTable(items: readonly Failure[], nowMs: number, where: string): string {
  const rows = items.map((item) => [
    cellText(item.job),
    countsOf(item),
    failsText(item, nowMs),
    relativeTime(item.last_at, nowMs),
    cellText(item.reason),
    cellText(item.run),
    shorten(cellText(item.error_line ?? item.exception ?? item.last_line), LINE_MAX),
  ]);
  const header = ['JOB', 'COUNT', 'FAILS', 'LAST', 'WHY', 'RUN', 'OUTPUT'];
  const hints = items
    .filter((item) => item.quarantine !== undefined)
    .map((item) => `to release a quarantined job: carillon job unquarantine ${cellText(item.job)}${where}\n`);
  const repairs = items.flatMap(({ job, repaired }) =>
    repaired
      ? `${job}: ${repaired} already retried, backfilled or discarded; see carillon run list --failed --job ${job}${where}\n`
      : [],
  );
  return `${table(header, rows, '')}${repairs.join('')}${hints.join('')}`;
}

/** Says whether the job still fails, and who has acknowledged the failure. */
function failsText({ is_lasting: isLasting, disabled, taken }: Failure, nowMs: number): string {
  if (isLasting !== true) return disabled === true ? 'disabled' : 'no more';
  const { by = 'somebody', until, is_indefinite: isIndefinite } = taken ?? {};
  if (isIndefinite) return `still; ${by} is on it`;
  return until === undefined ? 'still' : `still; ${by} is on it for ${duration(Date.parse(until) - nowMs)} more`;
}

/** For example `3 runs failed, 1 missed`. The count is a lower bound if retention has deleted older runs. */
function countsOf({ failed, missed, counted_from: from }: Failure): string {
  const counts = [
    ...(failed === 0
      ? []
      : [`${cellText(failed)}${from === null ? '' : ' or more'} ${failed === 1 ? 'run' : 'runs'} failed`]),
    ...(missed === 0 ? [] : [`${cellText(missed)} missed`]),
  ];
  return counts.join(', ') || '-';
}

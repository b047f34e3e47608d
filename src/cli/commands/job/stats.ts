/** `carillon job stats`. */
import type { Command } from 'commander';
import {
  DESCENDING_SORTS,
  type JobRanking,
  type JobStatistics,
  RANKING_SORTS,
  type RankedJob,
  type RankingSort,
  type StatisticsTotals,
} from '../../../api/statistics/schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { changeText, percentText } from '../../../jobs/statistics-figures.ts';
import { metadataQuery } from '../common/name-values.ts';
import { duration, pastTime } from '../common/output.ts';
import {
  answerOf,
  type ClientFlags,
  collect,
  definedFields,
  noteMore,
  sessionAction,
  wholeNumber,
} from '../common/session.ts';
import type { Ask } from '../common/typed-calls.ts';
import { narrowedTable } from './list-table.ts';

interface StatsFlags extends ClientFlags {
  readonly since?: string;
  readonly until?: string;
  readonly label?: readonly string[];
  readonly sort?: string;
  readonly reverse?: boolean;
  readonly limit?: string;
}

const LIMIT = '1000';
const RANKING_FLAGS = ['label', 'sort', 'reverse', 'limit'] as const;
const LEGEND =
  'SUCCESS is the share of successes among successes, failures and misses;\ndurations are those of successes';

/** For each reason why statistics begin: a table cell, and the end of a sentence. */
const BEGINNINGS: Readonly<Record<string, readonly [string, string]>> = {
  created: ['job created', 'when the job was created'],
  upgrade: ['upgrade', 'when the cluster was upgraded'],
  age: ['400-day limit', 'because they are kept for 400 days'],
  limit: ['size limit', 'because the statistics of all jobs have reached their size limit'],
};

export function addStats(job: Command): void {
  const stats = job
    .command('stats')
    .description("rank jobs by success rate, duration or change, or show one job's statistics by day")
    .argument('[name]', 'job name (default: rank all jobs)')
    .option('--since <time>', 'the first UTC day: a date, or a duration ago (default: 30d)')
    .option('--until <time>', 'the last UTC day (default: today)')
    .option('--label <name=value>', 'filter by label (repeatable)', collect)
    .option(
      '--sort <field>',
      'sort by success_rate (default), duration, change (of the duration), success_rate_change, runs or name; the worst job comes first',
    )
    .option('--reverse', 'reverse the order')
    .option('--limit <n>', `maximum number of jobs (default: ${LIMIT})`)
    .addHelpText(
      'after',
      '\nStatistics are kept for 400 days, and include the runs that retention has dropped.\n\nExamples:\n  carillon job stats --since 30d --sort change\n  carillon job stats backup --since 2026-12-01 --until 2026-12-31',
    );
  sessionAction<StatsFlags>(stats, async (session, flags, name) => {
    const { since, until } = flags;
    const query = definedFields({
      since: since && pastTime('--since', since),
      until: until && pastTime('--until', until),
    });
    const { ask } = session;
    if (name === undefined) {
      const sort = flags.sort === undefined ? undefined : readSort(flags.sort);
      const ranking = await fetchRanking(ask, flags, sort, query);
      session.print(session.isJson ? `${JSON.stringify(ranking)}\n` : rankingText(ranking));
      const change = sort === 'change' ? 'duration_change' : sort === 'success_rate_change' ? sort : undefined;
      if (change !== undefined && ranking.items[0]?.[change] === null)
        session.warn('nothing could be ranked by change: no job has figures for both periods; try a shorter --since');
      if (ranking.items.length < ranking.total)
        noteMore(session, `${ranking.items.length} of ${ranking.total} jobs; --limit shows more`, flags.limit);
      return 0;
    }
    const misplaced = RANKING_FLAGS.find((flag) => flags[flag] !== undefined);
    if (misplaced !== undefined)
      throw new CodedError('invalid', `--${misplaced} applies only to a ranking: omit it, or the job's name`);
    const reply = await ask({ operation: 'job-stats', name, query });
    session.print(session.isJson ? `${reply.text}\n` : jobText(answerOf(reply)));
    return 0;
  });
}

function readSort(text: string): RankingSort {
  const name = text.toLowerCase().replaceAll('-', '_').replace('duration_change', 'change');
  const sort = RANKING_SORTS.find((field) => field === name);
  if (sort !== undefined) return sort;
  throw new CodedError('invalid', `--sort ${text}: is not a sort field; allowed: ${RANKING_SORTS.join(', ')}`);
}

async function fetchRanking(
  ask: Ask,
  flags: StatsFlags,
  sort: RankingSort | undefined,
  period: Readonly<Record<string, string>>,
): Promise<JobRanking> {
  const limit = wholeNumber('--limit', flags.limit ?? LIMIT);
  const reversed = DESCENDING_SORTS.some((field) => field === sort) ? 'ASC' : 'DESC';
  const order = definedFields({ _sort: sort, _order: flags.reverse === true ? reversed : undefined });
  const items: RankedJob[] = [];
  for (let days = period; ;) {
    const range = { _start: String(items.length), _end: String(limit) };
    const query = { ...days, ...metadataQuery(flags.label), ...order, ...range };
    const page = answerOf(await ask({ operation: 'job-ranking', query }));
    items.push(...page.items);
    if (page.items.length === 0 || items.length >= Math.min(limit, page.total)) return { ...page, items };
    days = { since: page.since, until: page.until };
  }
}

function rankingText(ranking: JobRanking): string {
  const hasPartial = ranking.items.some((job) => job.previous_partial);
  const rows = ranking.items.map((job) => [
    job.name,
    ...[job.runs, job.failed, job.missed].map(String),
    figure(percentText, job.success_rate, job.partial),
    figure(percentText, job.previous.success_rate, job.previous_partial),
    ...durationCells(job),
    figure(changeText, job.duration_change, job.previous_partial),
    job.previous_partial
      ? `${dateOf(job.begins_at)} (${BEGINNINGS[job.begins_because]?.[0] ?? job.begins_because})`
      : '',
  ]);
  if (rows.length === 0) return 'no jobs\n';
  const header = ['NAME', 'RUNS', 'FAILED', 'MISSED', 'SUCCESS', 'BEFORE', 'MEAN', 'MAX', 'CHANGE'];
  const list = narrowedTable([...header, hasPartial ? 'DATA SINCE' : ''], rows, [
    'DATA SINCE',
    'MAX',
    'BEFORE',
    'FAILED',
    'MISSED',
  ]);
  const note = hasPartial ? '* covers only a part of its period: see DATA SINCE\n' : '';
  return `${periodText(ranking)}\n\n${list}\n${LEGEND}\n${note}`;
}

function jobText(job: JobStatistics): string {
  const days = new Map(job.days.map((day) => [day.date, day]));
  const dates = [...new Set([...days.keys(), ...job.edits.map(({ at }) => dateOf(at))])].sort();
  const editsOn = (date: string): string =>
    job.edits
      .filter(({ at }) => dateOf(at) === date)
      .map(({ version, fields }) => `version ${version}${fields.length === 0 ? '' : `: ${fields.join(', ')}`}`)
      .join('; ');
  const rows = [
    ...dates.map((date) => [date, ...totalsCells(days.get(date)), editsOn(date)]),
    [marked('whole period', job.partial), ...totalsCells(job)],
    [marked('period before', job.previous_partial), ...totalsCells(job.previous)],
  ];
  const header = ['DAY', 'RUNS', 'SUCCEEDED', 'FAILED', 'CANCELLED', 'SKIPPED', 'MISSED', 'SUCCESS', 'MEAN', 'MAX'];
  const why = BEGINNINGS[job.begins_because]?.[1] ?? job.begins_because;
  const change = figure(changeText, job.duration_change, job.previous_partial);
  return [
    `${job.name}: ${periodText(job)}\n`,
    narrowedTable([...header, job.edits.length === 0 ? '' : 'EDITS'], rows, [
      'SUCCEEDED',
      'CANCELLED',
      'SKIPPED',
      'MAX',
      'EDITS',
    ]),
    ...(job.duration_change === null ? [] : [`mean duration: ${change}`]),
    LEGEND,
    ...(job.previous_partial ? [`* is partial: the statistics begin on ${dateOf(job.begins_at)}, ${why}`] : []),
    '',
  ].join('\n');
}

function periodText({ since, until, previous_since: before }: Omit<JobRanking, 'items' | 'total'>): string {
  const lastBefore = dateOf(new Date(Date.parse(since) - 1).toISOString());
  return `${dateOf(since)} to ${dateOf(until)} (UTC days), compared with ${dateOf(before)} to ${lastBefore}`;
}

/** Undefined for a day with only an edit. */
function totalsCells(totals: StatisticsTotals | undefined): readonly string[] {
  const counts = (['runs', 'succeeded', 'failed', 'cancelled', 'skipped', 'missed'] as const).map((field) =>
    String(totals?.[field] ?? 0),
  );
  return [...counts, figure(percentText, totals?.success_rate ?? null), ...durationCells(totals)];
}

function durationCells(totals: StatisticsTotals | undefined): readonly string[] {
  return [totals?.mean_duration_ms, totals?.max_duration_ms].map((ms) => (typeof ms === 'number' ? duration(ms) : '-'));
}

/** A table cell, with `*` if the figure covers only a part of its period. */
function figure(format: (value: number) => string, value: number | null, isPartial = false): string {
  return value === null ? '-' : marked(format(value), isPartial);
}

function marked(text: string, isPartial: boolean): string {
  return isPartial ? `${text}*` : text;
}

function dateOf(time: string): string {
  return time.slice(0, 10);
}

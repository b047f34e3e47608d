/** `carillon job missed` lists scheduled times that did not run. `job backfill --missing` uses the same query. */
import type { Command } from 'commander';
import type { MissedLine } from '../../../api/job-schemas.ts';
import { parseItems } from '../../../client/client.ts';
import { isTooLarge } from '../../../client/pagination.ts';
import { metadataQuery } from '../common/name-values.ts';
import { pastTime, relativeTime, table } from '../common/output.ts';
import {
  type ClientFlags,
  definedFields,
  noteMore,
  type Session,
  sessionAction,
  wholeNumber,
} from '../common/session.ts';

export interface MissedFlags {
  readonly label?: string;
  readonly paused?: boolean;
  readonly restored?: boolean;
  readonly skipped?: boolean;
}

/** `from` and `to` are passed as typed, because the server resolves them in the job's or the cluster's time zone. */
export interface MissedQuery extends MissedFlags {
  readonly name?: string | undefined;
  readonly from: string;
  readonly to?: string | undefined;
}

export function addMissedOptions(command: Command): Command {
  return command
    .option('--paused', 'include times skipped by a pause')
    .option('--restored', 'include times between a backup and its restore, although the old cluster may have run them')
    .option(
      '--skipped',
      'include all times skipped on purpose: those of --paused and --restored, and those skipped because a run overlapped or the job was disabled',
    );
}

/** Initial page size; halved whenever a response is too large for NATS. */
const JOBS_PER_CALL = 500;

/** Returns one summary per job with missed times. Times that the flags exclude are only counted, in `others`. */
export async function fetchMissed(
  { ask }: Pick<Session, 'ask'>,
  { name, label, from, to, ...flags }: MissedQuery,
  extra: Readonly<Record<string, string>> = {},
): Promise<readonly MissedLine[]> {
  const query = { ...definedFields({ from, to, also: alsoOf(flags) }), ...extra };
  if (name !== undefined) return parseLines(await ask({ operation: 'missed', name, query }));
  const lines: MissedLine[] = [];
  for (let [start, jobs, size] = [0, 1, JOBS_PER_CALL]; start < jobs; ) {
    const page = { _start: String(start), _end: String(start + size) };
    const call = { operation: 'missed', query: { ...query, ...metadataQuery(label), ...page } } as const;
    const reply = await ask(call).catch((error: unknown) => {
      if (!isTooLarge(error) || size === 1) throw error;
      size = Math.ceil(size / 2);
    });
    if (reply === undefined) continue;
    jobs = Number(reply.header('X-Total-Count'));
    lines.push(...parseLines(reply));
    start += size;
  }
  return lines;
}

function parseLines(reply: Parameters<typeof parseItems>[0]): readonly MissedLine[] {
  return parseItems(reply) as readonly unknown[] as readonly MissedLine[];
}

function alsoOf({ paused, restored, skipped }: MissedFlags): string | undefined {
  const kinds = skipped === true ? ['paused', 'restored', 'skipped'] : [];
  if (paused === true) kinds.push('paused');
  if (restored === true) kinds.push('restored');
  return kinds.length === 0 ? undefined : [...new Set(kinds)].join();
}

/** Describes the excluded times and the flags that would include them. Returns '' if there are none. */
export function excludedText(lines: readonly MissedLine[]): string {
  const sum = (kind: keyof MissedLine['others']) => lines.reduce((total, { others }) => total + others[kind], 0);
  const texts = [
    [sum('paused'), '--paused', 'skipped by a pause'],
    [sum('restored'), '--restored', 'between a backup and its restore, which may have run'],
    [sum('skipped'), '--skipped', 'skipped on purpose'],
  ] as const;
  return texts.flatMap(([count, flag, which]) => (count === 0 ? [] : [`${flag} adds ${count} ${which}`])).join('; ');
}

export function whyText({ outcome, reason }: Pick<MissedLine['stretches'][number], 'outcome' | 'reason'>): string {
  if (outcome === 'lost') return 'lost with its node';
  return `${outcome}: ${reason}`;
}

interface ListFlags extends ClientFlags, MissedFlags {
  readonly since: string;
  readonly limit?: string;
}

const LIMIT = '100';

export function addMissed(job: Command): void {
  const missed = job
    .command('missed')
    .description('list scheduled times that did not run and have not been backfilled, newest first')
    .argument('[name]', 'job name (default: all jobs)')
    .option('--label <name=value>', 'filter by label')
    .option('--since <time>', 'start of the period: 24h, 18:00 (cluster time zone) or RFC 3339', '24h');
  addMissedOptions(missed)
    .option('--limit <n>', `maximum number of entries (default: ${LIMIT})`)
    .addHelpText('after', '\nTo run the listed times: carillon job backfill --all --missing, with the same flags');
  sessionAction<ListFlags>(missed, async (session, { since, limit, ...flags }, name) => {
    const { isJson, note, print } = session;
    const most = wholeNumber('--limit', limit ?? LIMIT);
    const from = pastTime('--since', since);
    const lines = await fetchMissed(session, { ...flags, name, from }, { limit: String(Math.min(most + 1, 1_000)) });
    const stretches = lines
      .flatMap(({ job: own, stretches: ofJob }) => ofJob.map((stretch) => ({ job: own, ...stretch })))
      .sort((left, right) => Date.parse(right.last) - Date.parse(left.last));
    const newest = stretches.slice(0, most);
    if (isJson) for (const time of newest) print(`${JSON.stringify(time)}\n`);
    else print(missedText(newest));
    if (stretches.length > most) noteMore(session, `${most} of ${stretches.length}; --limit shows more`, limit);
    const others = excludedText(lines);
    if (others !== '' && !isJson) note(others);
    return 0;
  });
}

function missedText(times: readonly ({ readonly job: string } & MissedLine['stretches'][number])[]): string {
  const nowMs = Date.now();
  const rows = times.map(({ job, first, last, count, ...why }) => [
    job,
    relativeTime(first, nowMs),
    last === first ? '-' : relativeTime(last, nowMs),
    String(count),
    whyText(why),
  ]);
  return table(['JOB', 'SCHEDULED', 'UNTIL', 'COUNT', 'WHY'], rows, 'no times were missed');
}

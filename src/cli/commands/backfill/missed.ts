/** `carillon job missed`: lists scheduled times that did not run, for example after an outage or a pause. */
import type { Command } from 'commander';
import type { MissedLine } from '../../../api/job-schemas.ts';
import { pastTime, relativeTime, table } from '../common/output.ts';
import { type ClientFlags, noteMore, sessionAction, wholeNumber } from '../common/session.ts';
import { addMissedOptions, excludedText, fetchMissed, type MissedFlags, whyText } from './missed-times.ts';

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

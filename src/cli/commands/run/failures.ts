import type { Command } from 'commander';
import type { Taken } from '../../../api/common-schemas.ts';
import { shorten } from '../../../api/json.ts';
import { parseReply } from '../../../client/client.ts';
import { metadataQuery } from '../common/name-values.ts';
import { duration, pastTime, relativeTime, staleCaveat, table } from '../common/output.ts';
import { type ClientFlags, cellText, collect, type Document, requestAction, wholeNumber } from '../common/session.ts';

interface FailuresFlags extends ClientFlags {
  readonly since: string;
  readonly label?: readonly string[];
  readonly limit: string;
}

/** Maximum length of the LAST LINE column. `--json` shows a longer excerpt. */
const LINE_MAX = 100;

export function addRunFailures(run: Command): void {
  const failures = run
    .command('failures')
    .description(
      'list jobs with failed or missed runs and the reasons; jobs that are still failing come first, and in each group those that run least often',
    )
    .option('--since <time>', 'start of the period: 24h, 18:00 (cluster time zone) or RFC 3339', '24h')
    .option('--label <name=value>', 'filter by label (repeatable)', collect)
    .option('--limit <n>', 'maximum number of jobs, 1 to 500', '100')
    .addHelpText('after', '\nExample:\n  carillon run failures --since 18:00');
  requestAction<FailuresFlags>(
    failures,
    ({ since, label, limit }) => ({
      operation: 'failures',
      query: {
        since: pastTime('--since', since),
        ...metadataQuery(label),
        limit: String(wholeNumber('--limit', limit)),
      },
    }),
    (reply) => {
      const items = parseReply(reply)['items'] as readonly Document[];
      const caveat = staleCaveat(reply);
      if (caveat === '') return failuresTable(items, Date.now());
      return `${items.length === 0 ? 'no failures are known to this server\n' : failuresTable(items, Date.now())}${caveat}`;
    },
  );
}

function failuresTable(items: readonly Document[], nowMs: number): string {
  const rows = items.map((item) => [
    cellText(item['job']),
    countsOf(item),
    failsText(item, nowMs),
    relativeTime(item['last_at'], nowMs),
    cellText(item['reason']),
    cellText(item['run']),
    shorten(cellText(item['last_line']), LINE_MAX),
  ]);
  const header = ['JOB', 'COUNT', 'FAILS', 'LAST', 'WHY', 'RUN', 'LAST LINE'];
  const hints = items
    .filter((item) => item['quarantine'] !== undefined)
    .map((item) => `to release a quarantined job: carillon job unquarantine ${cellText(item['job'])}\n`);
  return `${table(header, rows, 'nothing failed and no time was missed')}${hints.join('')}`;
}

/** Says whether the job still fails, and who has acknowledged the failure. */
function failsText({ is_lasting: isLasting, disabled, taken }: Document, nowMs: number): string {
  if (isLasting !== true) return disabled === true ? 'disabled' : 'no more';
  const { by = 'somebody', until } = (taken ?? {}) as Partial<Taken>;
  return until === undefined ? 'still' : `still; ${by} is on it for ${duration(Date.parse(until) - nowMs)} more`;
}

/** For example `3 runs failed, 1 missed`. The count is a lower bound if retention has deleted older runs. */
function countsOf({ failed, missed, counted_from: from }: Document): string {
  const counts = [
    ...(failed === 0
      ? []
      : [`${cellText(failed)}${from === null ? '' : ' or more'} ${failed === 1 ? 'run' : 'runs'} failed`]),
    ...(missed === 0 ? [] : [`${cellText(missed)} missed`]),
  ];
  return counts.join(', ') || '-';
}

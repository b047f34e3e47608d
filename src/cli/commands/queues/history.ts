import type { Command } from 'commander';
import type { QueueInterval, QueuePeriod } from '../../../api/queues/schemas.ts';
import { duration, formatTime, pastTime, table, zoneOfJob } from '../common/output.ts';
import { answerOf, type ClientFlags, definedFields, requestAction } from '../common/session.ts';

interface HistoryFlags extends ClientFlags {
  readonly since?: string;
  readonly until?: string;
  readonly points?: string;
}

const POINTS = '30';
const HEADER = ['FROM', 'WAITING', 'RETRYING', 'RUNNING', 'ENQUEUED', 'FINISHED', 'ERRORS', 'WAIT', 'DURATION'];
const LEGEND =
  'WAITING, RETRYING and RUNNING are peaks; ERRORS are failed attempts; WAIT and DURATION are mean / maximum';

export function addQueueHistory(queue: Command): void {
  requestAction(
    queue
      .command('history')
      .description('show the depth, throughput, errors and latency of a queue over a period of the last two weeks')
      .argument('<name>', 'the name of a queue')
      .option(
        '--since <time>',
        `7d, 22:00 (in the job's time zone), RFC 3339, or "last night" for 18:00 to 08:00 (default: 24h)`,
      )
      .option('--until <time>', 'the end of the period (default: now)')
      .option('--points <n>', `roughly the maximum number of rows (default: ${POINTS})`)
      .addHelpText(
        'after',
        '\nExamples:\n  carillon queue history emails --since "last night"\n  carillon queue history emails --since 02:00 --until 04:00',
      ),
    (flags: HistoryFlags, name) => ({ operation: 'queue-history', name, query: historyQuery(flags) }),
    async (reply, session, name) => historyText(name, answerOf(reply), await zoneOfJob(session, name), session.where),
  );
}

function historyQuery({ since, until, points = POINTS }: HistoryFlags): Readonly<Record<string, string>> {
  const query = definedFields({
    since: since && pastTime('--since', since),
    until: until && pastTime('--until', until),
    points,
  });
  return /^last[ -]night$/i.test(since ?? '') ? { until: 'today 08:00', ...query, since: 'yesterday 18:00' } : query;
}

function historyText(name: string, period: QueuePeriod, zone: string | undefined, where: string): string {
  const { recorded, since, until, step_ms: stepMs, items, summary } = period;
  if (!recorded) return `${name} is not a queue: see carillon run list --job ${name}${where}\n`;
  const time = (at: string): string => formatTime(1_000 * Math.floor(Date.parse(at) / 1_000), zone);
  const heading = `${name} from ${time(since)} to ${time(until)}`;
  if (summary === null) return `${heading}: no activity was recorded\n`;
  const rows = [...items.map((item) => [time(item.at), ...cellsOf(item)]), ['whole period', ...cellsOf(summary)]];
  return `${heading}, in steps of ${duration(stepMs)}\n\n${table(HEADER, rows, '')}\n${LEGEND}\n`;
}

function cellsOf(interval: QueueInterval): readonly string[] {
  const { waiting, retrying, running, enqueued, finished, failed_attempts: errors } = interval;
  return [
    ...[waiting, retrying, running, enqueued, finished, errors].map(String),
    latencyText(interval.mean_wait_ms, interval.max_wait_ms),
    latencyText(interval.mean_duration_ms, interval.max_duration_ms),
  ];
}

function latencyText(meanMs: number | null, maxMs: number | null): string {
  return meanMs === null || maxMs === null ? '-' : `${duration(meanMs)} / ${duration(maxMs)}`;
}

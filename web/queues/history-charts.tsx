/** A queue's depth, throughput and latency over a chosen period. Pointing at a chart shows that moment in all of them. */
import { type ReactNode, useState } from 'react';
import type { QueueInterval, QueuePeriod, WholeQueue } from '../../src/api/queues/schemas.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../src/base/time-units.ts';
import { encodeSegment, query } from '../api/client.ts';
import { useApi } from '../api/queries.ts';
import { ErrorMessage } from '../components/card.tsx';
import { Choice } from '../components/choice.tsx';
import { useUrlState } from '../components/url-state.ts';
import { count } from '../format/text.ts';
import { duration, formatTime, instantOf, localOf, useZone } from '../format/time.ts';
import { HistoryChart, type Series } from './history-chart.tsx';
import { figure } from './queue-text.ts';

const POINTS = 180;
/** The server's samples in memory cover this long. They serve the shortest span, and jobs without a stored history. */
const SAMPLED_MS = 3 * HOUR_MS;

const SPANS = [
  { name: '5m', text: '5 min', ms: 5 * MINUTE_MS, tickMs: MINUTE_MS },
  { name: '', text: '1 h', ms: HOUR_MS, tickMs: 15 * MINUTE_MS },
  { name: '3h', text: '3 h', ms: 3 * HOUR_MS, tickMs: HOUR_MS },
  { name: 'night', text: 'last night', ms: 14 * HOUR_MS, tickMs: 3 * HOUR_MS },
  { name: '24h', text: '1 d', ms: DAY_MS, tickMs: 6 * HOUR_MS },
  { name: '7d', text: '7 d', ms: 7 * DAY_MS, tickMs: 2 * DAY_MS },
  { name: '14d', text: '14 d', ms: 14 * DAY_MS, tickMs: 4 * DAY_MS },
] as const;

const DEPTH: readonly Series[] = [
  { field: 'waiting', text: 'waiting', style: 'series-waiting' },
  { field: 'running', text: 'running', style: 'series-running' },
  { field: 'retrying', text: 'retrying', style: 'series-failed' },
];
const THROUGHPUT: readonly Series[] = [
  { field: 'out_per_minute', text: 'finished', style: 'series-finished' },
  { field: 'in_per_minute', text: 'enqueued', style: 'series-enqueued' },
  { field: 'failed_per_minute', text: 'failed attempts', style: 'series-failed' },
];
const WAIT: readonly Series[] = [
  { field: 'mean_wait_ms', text: 'mean', style: 'series-waiting' },
  { field: 'max_wait_ms', text: 'longest', style: 'series-enqueued' },
];
const DURATION: readonly Series[] = [
  { field: 'mean_duration_ms', text: 'mean', style: 'series-finished' },
  { field: 'max_duration_ms', text: 'longest', style: 'series-enqueued' },
];

export function HistoryCharts({ queue }: { readonly queue: WholeQueue }): ReactNode {
  const zone = useZone();
  const [read, write] = useUrlState();
  const [pointedMs, setPointedMs] = useState<number>();
  const chosen = SPANS.find(({ name }) => name === read('span')) ?? SPANS[1];
  const range = chosen.name === 'night' ? lastNight(zone) : { since: `${chosen.ms / MINUTE_MS}m` };
  const path = `/v1/queues/${encodeSegment(queue.name)}/history${query({ ...range, points: POINTS })}`;
  const { data, error } = useApi<QueuePeriod>(path);
  const isStored = data?.body.recorded !== false;
  const spans = SPANS.filter(({ ms }) => isStored || ms <= SAMPLED_MS);
  const span = spans.includes(chosen) ? chosen : SPANS[1];
  const isSampled = !isStored || span === SPANS[0];
  const period = isSampled ? undefined : data?.body;
  const all = (isSampled ? queue.history : (period?.items ?? [])).map((item) => ({
    ...item,
    atMs: Date.parse(item.at),
  }));
  // The server's clock, so that a browser with a wrong clock still shows the samples.
  const toMs = all.at(-1)?.atMs ?? 0;
  const fromMs = period === undefined ? toMs - span.ms : Math.min(Date.parse(period.since), toMs - period.step_ms);
  const samples = all.filter(({ atMs }) => atMs >= fromMs);
  const pointed = samples.find(({ atMs }) => atMs === pointedMs);
  // The current minute would look like a drop in throughput.
  const complete = period?.step_ms === MINUTE_MS && samples.length > 1 ? samples.slice(0, -1) : samples;
  const summary = period?.summary ?? undefined;
  // The previous period stays visible while the next one loads.
  const { tickMs } = SPANS.find(({ ms }) => 1.2 * ms >= toMs - fromMs) ?? span;
  const common = { samples, pointed, summary, fromMs, toMs, tickMs, zone, onPoint: setPointedMs };
  return (
    <section className="card">
      <div className="row reach periods">
        <h2>History</h2>
        <Choice
          label="Period"
          values={spans.map(({ name, text }) => [name, text] as const)}
          value={span.name}
          onChange={(name) => write('span', name)}
        />
        <small className="foreign">{pointed === undefined ? zone : formatTime(pointed.atMs, zone)}</small>
      </div>
      {!isSampled && <ErrorMessage error={error} />}
      {period !== undefined && <p className="soft period-summary">{summaryText(period, zone)}</p>}
      {isSampled && samples.length === 0 && (
        <p className="soft none">No samples yet. This server takes one every 5 seconds.</p>
      )}
      {samples.length > 0 && (
        <div className="charts">
          <HistoryChart title={isSampled ? 'Depth' : 'Peak depth'} series={DEPTH} {...common} />
          <HistoryChart title="Runs per minute" series={THROUGHPUT} {...common} samples={complete} />
          {typeof summary?.max_wait_ms === 'number' && (
            <HistoryChart title="Wait" series={WAIT} isDuration {...common} />
          )}
          {typeof summary?.max_duration_ms === 'number' && (
            <HistoryChart title="Duration" series={DURATION} isDuration {...common} />
          )}
        </div>
      )}
    </section>
  );
}

/** From 18:00 yesterday to 08:00 today. */
function lastNight(zone: string): Readonly<Record<'since' | 'until', number>> {
  const onDayOf = (atMs: number, time: string): number =>
    instantOf(`${localOf(atMs, zone).slice(0, 10)}T${time}`, zone);
  const until = onDayOf(Date.now(), '08:00');
  return { since: onDayOf(until - DAY_MS, '18:00'), until };
}

function summaryText({ summary, items, step_ms: stepMs }: QueuePeriod, zone: string): string {
  if (summary === null) return 'No activity was recorded in this period.';
  const { enqueued, finished, failed_attempts: failed, waiting } = summary;
  const peakTime = (field: 'waiting' | 'failed_attempts'): string =>
    formatTime(items.reduce((most, item): QueueInterval => (item[field] > most[field] ? item : most)).at, zone);
  const errors =
    failed === 0 ? 'no failed attempts' : `${count(failed, 'failed attempt')} (peak at ${peakTime('failed_attempts')})`;
  const backlog = waiting === 0 ? '' : ` The backlog reached ${count(waiting, 'run')} at ${peakTime('waiting')}.`;
  return `${figure(enqueued)} enqueued, ${figure(finished)} finished, ${errors}.${backlog} Each point covers ${duration(stepMs)}.`;
}

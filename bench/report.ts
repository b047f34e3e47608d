/** Builds the benchmark report, and formats it as Markdown. */
import {
  checkTargets,
  type Figure,
  MEASURES,
  type Measure,
  TARGETS,
  type Target,
  type TargetResult,
} from './figure.ts';
import type { Machine, SyncLatency } from './machine.ts';
import { formatNumber, table } from './markdown.ts';
import type { Scale } from './scale.ts';
import type { WakeUpLatency } from './wake-up.ts';

export interface Section {
  readonly benchmark: string;
  /** Measured immediately before the benchmark. */
  readonly sync: SyncLatency;
  readonly wakeUp: WakeUpLatency;
  readonly figures: readonly Figure[];
  /** Why the benchmark produced no figures. */
  readonly error?: string;
}

export interface Report {
  readonly machine: Machine;
  readonly scale: Scale;
  readonly sections: readonly Section[];
  readonly targets: readonly TargetResult[];
}

export function makeReport(
  machine: Machine,
  scale: Scale,
  sections: readonly Section[],
  selected: readonly Target[] = TARGETS,
): Report {
  const targets = checkTargets(
    sections.flatMap(({ figures }) => figures),
    selected,
  );
  return { machine, scale, sections, targets };
}

export function writeMarkdown({ machine, scale, sections, targets }: Report): string {
  const best = scale.bestOf === 1 ? 'measured once' : `the best of ${scale.bestOf}`;
  const calls = Number.isFinite(scale.warmUpCalls) ? `${formatNumber(scale.warmUpCalls)} calls or ` : '';
  const lines = [
    '# Carillon benchmark results',
    '',
    `- ${machine.date}; carillon ${machine.carillon}, commit ${machine.commit}; Node ${machine.node}`,
    `- ${machine.cpu}, ${machine.cores} cores, ${machine.memoryGigabytes.toFixed(1)} GiB, Linux ${machine.kernel}; load average ${machine.load.toFixed(2)} before the first benchmark`,
    `- ${scale.seconds} s per measurement, ${best}, after a warm-up of ${calls}${scale.warmUpSeconds} s; the load generator shares the nodes' cores`,
    '',
    '## Targets',
    '',
    ...table(
      ['Benchmark', 'Measurement', 'Target', 'Result', ''],
      targets.map(({ target, value, verdict }) => [
        target.benchmark,
        target.label,
        `${TITLES[target.measure]} ${target.bound} ${formatNumber(target.value)}`,
        value === null ? '' : formatNumber(value),
        verdict === 'not met' ? '**not met**' : verdict,
      ]),
    ),
  ];
  for (const section of sections) lines.push('', ...writeSection(section));
  return `${lines.join('\n')}\n`;
}

function writeSection({ benchmark, sync, wakeUp, figures, error }: Section): string[] {
  const columns = MEASURES.filter((measure) => figures.some(({ measures }) => measures[measure] !== undefined));
  const rows = figures.map(({ label, measures, isFailure }) => [
    isFailure ? `${label} (**failed**)` : label,
    ...columns.map((measure) => {
      const value = measures[measure];
      return value === undefined ? '' : formatNumber(value);
    }),
  ]);
  const lines = [
    `## ${benchmark}`,
    '',
    `Disk latency (256 B append with fdatasync): ${formatNumber(sync.perSecond)}/s, p50 ${formatNumber(sync.p50Ms)} ms, p99 ${formatNumber(sync.p99Ms)} ms. Thread wake-up latency: p50 ${formatNumber(wakeUp.p50Us)} µs, p99 ${formatNumber(wakeUp.p99Us)} µs.`,
    '',
  ];
  if (error !== undefined) lines.push(`**Not measured**: ${error}`, '');
  if (figures.length > 0) lines.push(...table(['', ...columns.map((measure) => TITLES[measure])], rows));
  const notes = new Map(figures.map(({ label, note }) => [label, note]));
  const noted = [...notes].filter(([, note]) => note !== undefined);
  if (noted.length > 0) lines.push('', ...noted.map(([label, note]) => `- ${label}: ${note}`));
  return lines;
}

export function writeLine({ label, measures, note, isFailure }: Figure): string {
  const values = MEASURES.flatMap((measure) => {
    const value = measures[measure];
    return value === undefined ? [] : `${TITLES[measure]} ${formatNumber(value)}`;
  });
  return `${isFailure ? 'FAILED ' : ''}${label}: ${[...values, ...(note === undefined ? [] : [note])].join('; ')}`;
}

const TITLES: Readonly<Record<Measure, string>> = {
  perSecond: 'per second',
  p50Ms: 'p50 ms',
  p90Ms: 'p90 ms',
  p95Ms: 'p95 ms',
  p99Ms: 'p99 ms',
  p999Ms: 'p99.9 ms',
  maxMs: 'max ms',
  latenessMs: 'lateness ms',
  sharePercent: 'share %',
  ratio: 'ratio',
  count: 'count',
  megabytes: 'MB',
  diskMegabytes: 'MB on disk',
  switches: 'context switches',
  messages: 'NATS messages',
  syncedWrites: 'synced log writes',
  writtenBytes: 'bytes written',
  rowsRead: 'rows read',
  rowsChanged: 'rows changed',
  readBytes: 'bytes read from disk',
  nodeCpuUs: 'node CPU µs/op',
  clientCpuUs: 'client CPU µs/op',
  othersCpuPercent: 'background CPU %',
};

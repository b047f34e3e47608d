/** The generated passages. They state figures without judging them, so that they stay true for any result. */
import { BEST_POOL, CARILLON_WORKERS, CELERY_WORKERS } from '../celery/celery.ts';
import { BASELINE, FETCH, IDLE, LATENESS } from '../dkron/labels.ts';
import { DKRON_MEMORY } from '../figure.ts';
import { formatNumber, table } from '../markdown.ts';
import { PATTERNS } from '../patterns/loads.ts';
import { HUNDRED_BYTES, LATENCY, PAYLOAD_LOADS, TEN_KILOBYTES } from '../payloads/payloads.ts';
import { CRON_LATENESS } from '../production/cron-job.ts';
import { DELAYED } from '../queues/delayed.ts';
import { MEMORY, rowLabel } from '../queues/queues.ts';
import { ROWS, type Row } from '../queues/round.ts';
import { SIDE_NAMES, type SideKey } from '../queues/sides.ts';
import { etcdLabel, hostsLabel, IN_FLIGHT, putLabel } from '../raft/etcd.ts';
import { failoverLabel } from '../raft/failover.ts';
import { dueLabel } from '../schedules/due-at-once.ts';
import { AFTER_BURST, BURST, NOT_EXACTLY_ONCE, SAVE, STORED } from '../schedules/schedules.ts';
import { figureOf, figuresOf, measured, originOf, type Result, type ResultName } from './results.ts';
import { cellOf, filledTable, formatFigure, listOf, type Measurement, type Shown, tableOf } from './tables.ts';

interface Passage {
  readonly from: readonly ResultName[];
  readonly write: (...results: Result[]) => string;
}

export const PASSAGES: Readonly<Record<string, Passage>> = {
  'failover-headline': { from: ['failover'], write: failoverHeadline },
  speed: { from: ['lateness', 'dkron', 'queues', 'payloads', 'slow-disk'], write: speedTable },
  dkron: { from: ['lateness', 'dkron'], write: dkronSection },
  queues: { from: ['queues'], write: queueSection },
  payloads: section('payloads', payloadTables),
  'slow-disk': section('slow-disk', payloadTables),
  patterns: { from: ['patterns', 'patterns-slow-disk'], write: patternSection },
  schedules: { from: ['schedules'], write: scheduleSection },
  celery: section('celery', celeryTables),
  delayed: section('delayed', delayedTables),
  'stored-schedules': section('stored-schedules', storedScheduleTables),
  etcd: section('etcd', etcdTables),
  failover: section('failover', (result) => [
    listOf(result, [
      ['Median', 'p50Ms'],
      ['Longest', 'maxMs'],
      ['Failovers', 'count'],
    ]),
  ]),
  jobs: section('jobs', (result) => [
    listOf(result, [
      ['Time', 'maxMs'],
      ['Memory', 'megabytes'],
      ['Rows read', 'rowsRead'],
    ]),
  ]),
};

function section(name: ResultName, tables: (result: Result) => string[]): Passage {
  return { from: [name], write: (result) => [sourceOf(result), ...tables(result)].join('\n\n') };
}

function failoverHeadline(result: Result): string {
  const median = (fault: string): string => formatNumber(measured(result, failoverLabel(fault), 'p50Ms'));
  return `With three servers on one machine, the median failover takes ${median('kill -9')} ms after a crash,
  and ${median('SIGSTOP')} ms if the leader freezes.`;
}

function speedTable(lateness: Result, manual: Result, queues: Result, payloads: Result, slow: Result): string {
  const dkron = (title: string, result: Result, label: string, measure: Shown): string[] => [
    title,
    formatFigure(result, `Carillon, ${label}`, measure),
    `Dkron: ${formatFigure(result, `Dkron, ${label}`, measure)}`,
  ];
  const bullmq = (title: string, result: Result, label: string): string[] => {
    const rate = (side: SideKey): string => formatFigure(result, `${SIDE_NAMES[side]}: ${label}`, 'perSecond');
    return [
      title,
      `${rate('cluster')} (one node: ${rate('node')})`,
      `BullMQ: ${rate('bullmq-replicated')} (one Redis: ${rate('bullmq')})`,
    ];
  };
  const loads: readonly (readonly [title: string, row: Row])[] = [
    ['queued runs with 70-byte payloads, in steady state', 'steady'],
    ['… from 32 separate producers', 'separate'],
    ['… draining a backlog', 'drain'],
  ];
  const onSlowDisk = (side: SideKey): string =>
    formatFigure(slow, `${SIDE_NAMES[side]}: ${HUNDRED_BYTES}`, 'perSecond');
  const rows = [
    dkron('lateness of one scheduled HTTP job', lateness, LATENESS.one, 'latenessMs'),
    dkron('… of the last of 100 due at once', lateness, LATENESS.last, 'latenessMs'),
    dkron('manual shell runs, 32 clients', manual, '32 clients', 'perSecond'),
    dkron('… peak memory per server', manual, DKRON_MEMORY, 'megabytes'),
    ...loads
      .filter(([, row]) => figureOf(queues, rowLabel('node', row)))
      .map(([title, row]) => bullmq(title, queues, ROWS[row])),
    bullmq(`queued runs with ${TEN_KILOBYTES}`, payloads, TEN_KILOBYTES),
    [
      `queued runs with ${HUNDRED_BYTES} on a [slow disk](bench/README.md#on-a-slow-disk) (${syncTime(slow)} per sync)`,
      `one node: ${onSlowDisk('node')}`,
      `BullMQ, one Redis: ${onSlowDisk('bullmq')}`,
    ],
  ];
  const { carillon, cores } = manual.machine;
  return `Each system has three servers, which share ${cores} cores with the load. Both queues sync every run to disk on two of them;
for that, BullMQ is made to [wait for a replica](bench/METHODS.md#the-replicated-redis).
All rows but the last use a fast disk, on which a sync takes ${syncTime(payloads)}.

${table(['Measurement', `Carillon ${carillon}`, 'Compared with'], rows).join('\n')}`;
}

function dkronSection(lateness: Result, manual: Result): string {
  const row = (title: string, label: string, measure: Shown): Measurement<string> => ({
    title,
    measure,
    label: (side) => `${side}, ${label}`,
  });
  const compare = (result: Result, rows: readonly Measurement<string>[]): string =>
    tableOf(result, rows, [
      ['Carillon', 'Carillon'],
      ['Dkron', 'Dkron'],
      ['Ratio', 'Carillon', 'Dkron'],
      [`Carillon ${result.baselineVersion}`, BASELINE],
    ]);
  return [
    `**Scheduled runs:** how late jobs start that are [due in the same second](METHODS.md#the-same-second-load), on a new cluster.\n${sourceOf(lateness)}`,
    '![Lateness of scheduled jobs](charts/lateness.svg)',
    compare(lateness, [
      ...Object.values(LATENESS).map((label) => row(label, label, 'latenessMs')),
      row('CPU time per idle second', IDLE, 'nodeCpuUs'),
    ]),
    `**Manual runs:** each client starts a shell job and waits for its result, on a warmed-up cluster.\n${sourceOf(manual)}`,
    '![Manual runs of a shell job](charts/dkron.svg)',
    compare(manual, [
      row('throughput, 32 clients', '32 clients', 'perSecond'),
      row('the same with `fetch` as the client', FETCH, 'perSecond'),
      row('median latency, 1 client', '1 client', 'p50Ms'),
      row('CPU time per run, 32 clients', '32 clients', 'nodeCpuUs'),
      row('peak resident memory of a server, in any round', DKRON_MEMORY, 'megabytes'),
    ]),
  ].join('\n\n');
}

function queueSection(result: Result): string {
  const rows = (Object.keys(ROWS) as Row[]).map(
    (row): Measurement<SideKey> => ({
      title: ROWS[row],
      measure: row === 'latency' ? 'p50Ms' : 'perSecond',
      label: (side) => rowLabel(side, row),
    }),
  );
  return [
    `The steady state keeps ${formatNumber(result.scale.keptResults)} results. On the [replicated Redis](METHODS.md#the-replicated-redis), each write waits for a second synced copy,\nas on three servers. ${sourceOf(result)}`,
    '![Queued runs](charts/queued-runs.svg)',
    sideTable(result, [...rows, sideRow(MEMORY, 'megabytes', 'peak memory of a server, without a backlog')]),
    tableOf(result, rows, [
      ['One node ÷ BullMQ', 'node', 'bullmq'],
      ['Three servers ÷ BullMQ', 'cluster', 'bullmq'],
      ['Three servers ÷ replicated BullMQ', 'cluster', 'bullmq-replicated'],
      ['Three servers ÷ JetStream', 'cluster', 'jetstream'],
      [`One node ÷ ${result.baselineVersion}`, 'node', 'baseline-node'],
      [`Three servers ÷ ${result.baselineVersion}`, 'cluster', 'baseline-cluster'],
    ]),
  ].join('\n\n');
}

function payloadTables(result: Result): string[] {
  const rows = [
    ...Object.values(PAYLOAD_LOADS).map(({ title }) => sideRow(title, 'perSecond')),
    ...Object.values(LATENCY).map((title) => sideRow(title, 'latenessMs')),
    sideRow(CRON_LATENESS, 'count', 'a job due every second, during 200 kB payloads: missed or skipped times'),
    sideRow(CRON_LATENESS, 'maxMs', 'its greatest lateness'),
  ];
  const sides = ['node', 'cluster', 'bullmq', 'bullmq-replicated'] as const;
  return [
    syncOf(result),
    tableOf<SideKey>(result, rows, [
      ...sides.map((side) => [SIDE_NAMES[side], side] as const),
      ['One node ÷ BullMQ', 'node', 'bullmq'],
      ['Three servers ÷ replicated BullMQ', 'cluster', 'bullmq-replicated'],
    ]),
  ];
}

function patternSection(fast: Result, slow: Result): string {
  const disks = Object.entries<Result>({ 'Fast disk': fast, 'Slow disk': slow });
  const columns = [
    ['Carillon', 'node'],
    ['BullMQ', 'bullmq'],
    ['ratio', 'node', 'bullmq'],
  ] as const;
  const headings = disks.flatMap(([disk]) => columns.map(([heading]) => `${disk}: ${heading}`));
  const lines = Object.values(PATTERNS).map(({ title }) => [
    title,
    ...disks.flatMap(([, result]) => columns.map((column) => cellOf(result, sideRow(title, 'perSecond'), column))),
  ]);
  const sources = disks.map(([disk, result]) => `**${disk}.** ${syncOf(result)} ${sourceOf(result)}`);
  return [...sources, filledTable(fast, headings, lines)].join('\n\n');
}

function syncOf(result: Result): string {
  return `The median disk sync took ${syncTime(result)}.`;
}

function syncTime(result: Result): string {
  return `${formatNumber(Number(result.sections[0]?.sync.p50Ms))} ms`;
}

function scheduleSection(result: Result): string {
  const rows = (['first', 'last'] as const).map(
    (which): Measurement<SideKey> => ({
      title: `lateness of the ${which} handler`,
      measure: 'latenessMs',
      label: (side) => dueLabel(side, which),
    }),
  );
  return [
    `In a separate test without a fault, ${formatNumber(result.scale.dueSchedules)} schedules fall due in the same second on three servers. JetStream's message schedules\nrecord no outcomes. ${sourceOf(result)}`,
    tableOf(result, rows, [
      ['Carillon', 'cluster'],
      ['JetStream', 'jetstream'],
      ['Ratio', 'cluster', 'jetstream'],
      [`Carillon ${result.baselineVersion}`, 'baseline-cluster'],
    ]),
  ].join('\n\n');
}

function celeryTables(result: Result): string[] {
  const rate: Measurement<string> = { title: 'throughput', measure: 'perSecond', label: (worker) => worker };
  const ours = Object.keys(CARILLON_WORKERS);
  return [
    '![One Python worker](charts/celery.svg)',
    tableOf(
      result,
      [rate, { ...rate, title: 'CPU time per task', measure: 'nodeCpuUs' }],
      [...ours, ...Object.keys(CELERY_WORKERS)].map((worker) => [worker, worker]),
    ),
    tableOf(
      result,
      [rate],
      ours.map((worker) => [`${worker} ÷ ${BEST_POOL}`, worker, BEST_POOL]),
    ),
  ];
}

function delayedTables(result: Result): string[] {
  return [
    '![Delayed runs](charts/delayed.svg)',
    sideTable(result, [
      sideRow(DELAYED.enqueue, 'count', 'runs stored'),
      sideRow(DELAYED.enqueue, 'perSecond'),
      sideRow(DELAYED.restart, 'maxMs'),
      sideRow(DELAYED.memory, 'megabytes'),
    ]),
  ];
}

function storedScheduleTables(result: Result): string[] {
  return [
    sideTable(result, [
      sideRow(SAVE, 'count', 'schedules saved'),
      sideRow(SAVE, 'perSecond', 'rate of saving'),
      sideRow(STORED, 'megabytes'),
      sideRow(AFTER_BURST, 'megabytes'),
      sideRow(BURST, 'count', 'runs in the burst'),
      sideRow(BURST, 'maxMs', 'lateness of the last run'),
      sideRow(NOT_EXACTLY_ONCE, 'count'),
      sideRow(CRON_LATENESS, 'count', 'another job, due every second: missed or skipped times'),
      sideRow(CRON_LATENESS, 'maxMs', 'its greatest lateness'),
    ]),
  ];
}

function etcdTables(result: Result): string[] {
  const rows = (operation: string, ours: (inFlight: number) => string): Measurement<string>[] =>
    IN_FLIGHT.filter((inFlight) => figureOf(result, ours(inFlight))).map((inFlight) => ({
      title: `${operation}, ${inFlight} in flight`,
      measure: 'perSecond',
      label: (side) => (side === 'etcd' ? etcdLabel : ours)(inFlight),
    }));
  return [
    tableOf(
      result,
      [...rows('Raft alone', hostsLabel), ...rows('saving a job', putLabel)],
      [
        ['Carillon', 'Carillon'],
        ['etcd', 'etcd'],
        ['Ratio', 'Carillon', 'etcd'],
      ],
    ),
  ];
}

function sideRow(label: string, measure: Shown, title: string = label): Measurement<SideKey> {
  return { title, measure, label: (side) => `${SIDE_NAMES[side]}: ${label}` };
}

function sideTable(result: Result, rows: readonly Measurement<SideKey>[]): string {
  const sides = ['node', 'cluster', 'bullmq', 'bullmq-replicated', 'jetstream', 'pg-boss'] as const;
  return tableOf(
    result,
    rows,
    sides.map((side) => [SIDE_NAMES[side], side]),
  );
}

/** Also lists failed and unavailable sides, which a table would omit. */
function sourceOf(result: Result): string {
  const { isPackage, machine, command } = result;
  const gaps = figuresOf(result).filter(({ isFailure, measures }) => isFailure || Object.keys(measures).length === 0);
  const warning =
    gaps.length === 0 ? '' : `\n**Failed or not measured:** ${gaps.map(({ label }) => label).join('; ')}.`;
  return `The figures are from ${originOf(result)},\nrun from ${isPackage ? 'the package' : 'a checkout'} at ${machine.commit}:\n\`${command}\`.${warning}`;
}

/** Measures one queue with a daily schedule per customer, a tenth of which fall due in the same second. */
import { type Figure, type Target, target } from '../figure.ts';
import {
  type BenchContext,
  discard,
  isSelected,
  pause,
  type SystemUnderTest,
  waitFor,
  watchCosts,
} from '../harness.ts';
import { Latencies } from '../latencies.ts';
import { anonymousBytes, residentBytes } from '../processes.ts';
import { CRON_LATENESS, CRON_SETTINGS, startCronJob } from '../production/cron-job.ts';
import { Servers } from '../production/servers.ts';
import { findSides, SIDE_NAMES, type Side } from '../queues/sides.ts';
import { dueAtOnce, dueShareLabel } from './due-at-once.ts';
import {
  type CustomerSchedule,
  dailyAt,
  openBullMq,
  openCarillon,
  openJetStream,
  type Scheduler,
} from './schedulers.ts';

const ZONES = [
  'Europe/Berlin',
  'America/New_York',
  'Asia/Tokyo',
  'Asia/Kolkata',
  'Australia/Sydney',
  'Africa/Lagos',
  'UTC',
];
const DUE_EVERY = 10;
const SCHEDULES_PER_CALL = 500;
const CALLERS = 3;
/** For each of another system's two rounds of saving, unless `--seconds` is given. */
const PEER_SAVE_SECONDS = 25;
const BURST_MS_MAX = 180_000;
/** Before the burst, and after it to catch repeated runs. */
const MARGIN_MS = 3_000;
const HALF_DAY_MS = 43_200_000;

export const SAVE = 'save schedules';
export const BURST = 'burst, scheduled time to start';
export const STORED = 'peak resident memory, schedules saved';
export const AFTER_BURST = 'peak resident memory, after the burst';
export const NOT_EXACTLY_ONCE = 'schedules that did not run exactly once';

export const SCHEDULE_LOADS: readonly string[] = ['stored', 'due-at-once'];

export const DUE_AT_ONCE_TARGET: Target = target(
  'schedules',
  dueShareLabel('jetstream'),
  'sharePercent',
  'at most',
  400,
);

export const SCHEDULE_TARGETS: readonly Target[] = (
  [
    [STORED, 'megabytes', 400],
    [AFTER_BURST, 'megabytes', 400],
    [NOT_EXACTLY_ONCE, 'count', 0],
    [CRON_LATENESS, 'count', 0],
    [CRON_LATENESS, 'p95Ms', 1_000],
  ] as const
).map(([label, measure, value]) => {
  return { benchmark: 'schedules', label: `${SIDE_NAMES.cluster}: ${label}`, measure, bound: 'at most', value };
});

const OPENERS = { cluster: openCarillon, bullmq: openBullMq, jetstream: openJetStream } as const;

type Measurement = Omit<Figure, 'benchmark'>;

export async function schedules(context: BenchContext): Promise<Figure[]> {
  const { loads } = context.scale;
  return [
    ...(isSelected(loads, 'stored') ? await manyStored(context) : []),
    ...(isSelected(loads, 'due-at-once') ? await dueAtOnce(context) : []),
  ];
}

async function manyStored(context: BenchContext): Promise<Figure[]> {
  const { sides, missing } = await findSides('schedules', context.scale, ['cluster', 'bullmq', 'jetstream']);
  const figures = [...missing];
  for (const side of sides) {
    const system = await side.start(CRON_SETTINGS);
    try {
      const scheduler = await OPENERS[side.key as keyof typeof OPENERS](system.urls);
      for (const measured of await measure(context, side, system, scheduler).finally(() => scheduler.close()))
        figures.push({ ...measured, benchmark: 'schedules', label: `${side.name}: ${measured.label}` });
    } finally {
      await discard(system);
    }
  }
  return figures;
}

async function measure(
  context: BenchContext,
  side: Side,
  system: SystemUnderTest,
  scheduler: Scheduler,
): Promise<Measurement[]> {
  const { scale, progress } = context;
  const isCarillon = side.kind === 'carillon';
  const servers = new Servers(system);
  const emptyBytes = largest(servers, residentBytes);
  const customers = Array.from({ length: scale.jobCounts.at(-1) ?? 0 }, (_none, customer) => customer);
  const limitMs = isCarillon ? Number.POSITIVE_INFINITY : 1_000 * (scale.loadSeconds ?? PEER_SAVE_SECONDS);

  progress.step(`schedules: ${side.name} saves up to ${customers.length}`);
  const [costs, startMs] = [watchCosts(system), Date.now()];
  const idleCustomers = customers.filter((customer) => customer % DUE_EVERY !== 0);
  const idle = await save(scheduler, idleCustomers, startMs + HALF_DAY_MS, startMs + limitMs);
  const perSecond = (1_000 * idle.length) / (Date.now() - startMs);
  const saveMeasures = { perSecond, ...costs(idle.length) };
  // Keys between existing ones take longer to save.
  const burstCustomers = customers.filter((customer) => customer % DUE_EVERY === 0);
  const endMs = Date.now() + Math.min(limitMs, MARGIN_MS + (2_000 * burstCustomers.length) / perSecond);
  const dueMs = Math.ceil((endMs + MARGIN_MS) / 1_000) * 1_000;
  const due = await save(scheduler, burstCustomers, dueMs, endMs);
  const count = idle.length + due.length;
  const hitTimeLimit = count < customers.length;
  const memoryAfterSave = memoryOf(servers, STORED);
  const bytesPerSchedule = Math.round((largest(servers, residentBytes) - emptyBytes) / count);

  progress.step(`schedules: ${side.name} runs ${due.length}`);
  return [
    {
      label: SAVE,
      measures: { count, ...saveMeasures },
      ...(hitTimeLimit && { note: 'stopped at the time limit', isFailure: isCarillon }),
    },
    { ...memoryAfterSave, note: `${memoryAfterSave.note}; grew by ${bytesPerSchedule} bytes per schedule` },
    ...(await burst(scheduler, isCarillon ? servers : null, due, dueMs)),
    memoryOf(servers, AFTER_BURST),
  ];
}

/** Saves daily schedules that are next due at `dueMs`. Returns the customers that were saved before `endMs`. */
async function save(
  scheduler: Scheduler,
  customers: readonly number[],
  dueMs: number,
  endMs: number,
): Promise<readonly number[]> {
  const timings = ZONES.map((timezone) => dailyAt(dueMs, timezone));
  let sent = 0;
  const caller = async (): Promise<void> => {
    while (sent < customers.length && Date.now() < endMs) {
      const part = customers.slice(sent, sent + SCHEDULES_PER_CALL);
      sent += part.length;
      await scheduler.save(
        part.map((customer) => ({ customer, ...timings[customer % ZONES.length] }) as CustomerSchedule),
      );
    }
  };
  await Promise.all(Array.from({ length: CALLERS }, caller));
  if (Date.now() >= dueMs) throw new Error('the schedules fell due before all were saved');
  return customers.slice(0, sent);
}

/** In a Carillon cluster, a cron job runs meanwhile, and the leader is killed once a tenth of the runs have started. */
async function burst(
  scheduler: Scheduler,
  cluster: Servers | null,
  due: readonly number[],
  dueMs: number,
): Promise<Measurement[]> {
  const pendingCustomers = new Set(due);
  const lateness = new Latencies();
  let unexpectedRuns = 0;
  scheduler.work(({ customer }) => {
    if (pendingCustomers.delete(customer)) lateness.add(Date.now() - dueMs);
    else unexpectedRuns += 1;
  });
  await pause(Math.max(0, dueMs - MARGIN_MS - Date.now()));
  const cronJob = cluster && (await startCronJob(cluster));
  let note = 'no process was killed';
  if (cluster !== null) {
    await waitFor(() => lateness.count >= due.length / 10, BURST_MS_MAX, 5);
    cluster.kill(await cluster.leader());
    note = `the leader was killed after ${lateness.count} runs`;
  }
  await waitFor(() => pendingCustomers.size === 0, BURST_MS_MAX);
  await pause(MARGIN_MS);
  const { count, maxMs } = lateness;
  const violations = pendingCustomers.size + unexpectedRuns;
  return [
    {
      label: BURST,
      measures: { count, perSecond: (1_000 * count) / maxMs, ...lateness.measures() },
      note,
    },
    {
      label: NOT_EXACTLY_ONCE,
      measures: { count: violations },
      note: `${pendingCustomers.size} missing, ${unexpectedRuns} repeated or not due`,
      isFailure: cluster !== null && violations > 0,
    },
    ...(cronJob === null ? [] : [await cronJob()]),
  ];
}

function memoryOf(servers: Servers, label: string): Measurement {
  const note = `largest server; ${Math.round(largest(servers, anonymousBytes) / 1e6)} MB without mapped files at the end`;
  return { label, measures: { megabytes: servers.peakMegabytes() }, note };
}

function largest({ all }: Servers, bytesOf: (pid: number) => number): number {
  return Math.max(...all.map(({ pid }) => bytesOf(pid)));
}

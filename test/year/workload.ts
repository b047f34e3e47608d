/** What the applications do. It repeats weekly, so the state must stop growing once all retention periods have passed. */
import { randomBytes } from 'node:crypto';
import { DAY_MS } from './fake-clock.ts';
import type { Ledger } from './ledger.ts';
import { CUSTOMERS, JOBS } from './schedules.ts';
import type { YearCluster } from './year-cluster.ts';

/** The descendants of `extract`. */
export const STEPS = { clean: ['extract'], enrich: ['extract'], load: ['clean', 'enrich'] };
const DELAY_DAYS = 3;

export async function setUp(cluster: YearCluster): Promise<void> {
  await cluster.call('PATCH', '/v1/settings?keep_fires=21d&keep_audit=21d');
  for (const name of Object.keys(JOBS)) await saveScheduledJob(cluster, name);
  for (const [name, after] of Object.entries(STEPS))
    await saveJob(cluster, { name, after, command: record(cluster, '$CARILLON_LOGICAL_TIME') });
  await saveJob(cluster, { name: 'summary', schedule: '@manually', command: record(cluster, '') });
  // Its output is large enough for a file on the agent, and it causes notifications.
  const command = `head -c 225000 /dev/urandom | base64; ${record(cluster, '')}; exit 1`;
  await saveJob(cluster, { name: 'broken', schedule: '0 6 * * *', command, keep_output: 1_000_000 });
  const body = { retries: 2, retry: { delay: '10ms' }, on_lost: 'retry' };
  for (const queue of ['mail', 'reports']) await cluster.call('PUT', `/v1/queues/${queue}`, { body });
  const schedules = Object.entries(CUSTOMERS).map(([key, schedule]) => ({ key, ...schedule, payload: { id: key } }));
  await cluster.call('PUT', '/v1/queues/reports/schedules', { body: { schedules } });
}

/** Sends the requests of a day, and tells the ledger what must come of them. */
export async function submitDay(cluster: YearCluster, ledger: Ledger, day: number, noonMs: number): Promise<void> {
  const idOf = (kind: string): string => `${kind}-${day}`;
  const runs = [
    { payload: { id: idOf('unique') }, key: idOf('key'), key_for: '2d' },
    { payload: { id: idOf('flaky'), fails: 'once' }, concurrency_key: idOf('customer') },
    { payload: { id: idOf('ordered') }, concurrency_key: idOf('customer') },
    ...[1, 2, 3, 4, 5].map((number) => ({ payload: { id: idOf(`bounce${number}`), fails: 'always' } })),
  ];
  const padding = day % 7 === 0 ? randomBytes(40_000).toString('hex') : '';
  const at = new Date(noonMs + (DELAY_DAYS - 0.5) * DAY_MS).toISOString();
  const delayed = { payload: { id: idOf('delayed'), padding }, at };
  await Promise.all([
    // biome-ignore lint/suspicious/noThenProperty: the API's name for a follow-up job
    cluster.call('POST', '/v1/jobs/mail/runs', { body: { runs, then: 'summary' }, status: 202 }),
    cluster.call('POST', '/v1/queues/mail/runs', { body: { runs: [delayed] }, status: 202 }),
    // Two edits a day reach the limit of 50 versions within the warm-up.
    ...[1, 2].map((hour) =>
      saveJob(cluster, { name: 'edited', schedule: `${day % 60} ${hour} * * *`, command: 'true' }),
    ),
  ]);
  for (const name of [...runs.map(({ payload }) => payload.id), 'summary', 'broken']) ledger.expect(day, name);
  ledger.expect(day + DELAY_DAYS, delayed.payload.id);
  if (day % 7 === 1) await startTrial(cluster, ledger, day, noonMs);
  if (day % 7 === 3) await endTrial(cluster, day - 2);
}

/** A job, a backfill and a customer schedule that last for two days, under a name that is never used again. */
async function startTrial(cluster: YearCluster, ledger: Ledger, day: number, noonMs: number): Promise<void> {
  const name = `trial-${day}`;
  const [dueMs, pastMs] = [noonMs + DAY_MS / 2, noonMs - DAY_MS / 2];
  const schedule = `@at ${new Date(dueMs).toISOString()}`;
  await saveJob(cluster, { name, schedule, command: record(cluster, '$CARILLON_SCHEDULED_AT') });
  const times = [new Date(pastMs).toISOString()];
  await cluster.call('POST', `/v1/jobs/${name}/backfills`, { body: { times }, status: 202 });
  const schedules = [{ key: name, schedule, payload: { id: `customer-${name}` } }];
  await cluster.call('PUT', '/v1/queues/reports/schedules', { body: { schedules } });
  ledger.expect(day, name, pastMs);
  ledger.expect(day + 1, name, dueMs);
  ledger.expect(day + 1, `customer-${name}`, dueMs);
}

async function endTrial(cluster: YearCluster, startDay: number): Promise<void> {
  await cluster.call('DELETE', `/v1/jobs/trial-${startDay}`);
  await cluster.call('DELETE', `/v1/queues/reports/schedules?key=trial-${startDay}`);
}

function saveScheduledJob(cluster: YearCluster, name: string): Promise<void> {
  const command = record(cluster, '$CARILLON_SCHEDULED_AT');
  return saveJob(cluster, { name, ...JOBS[name], command, ...(name.includes('month') && { keep_runs: 1 }) });
}

async function saveJob(cluster: YearCluster, fields: object): Promise<void> {
  await cluster.call('POST', '/v1/jobs', { body: { targets: 1, keep_runs: 10, ...fields }, status: 201 });
}

function record(cluster: YearCluster, time: string): string {
  return `echo "$CARILLON_JOB ${time}" >>'${cluster.path('ledger')}'`;
}

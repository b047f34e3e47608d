/** Two years without an operator, one clock step a day. See README.md. */
import assert from 'node:assert/strict';
import { appendFileSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { readBackupName } from '../../src/backup/backup-store.ts';
import { SERVERS } from '../helpers/cluster.ts';
import { until } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';
import { certificateExpiries } from './certificates.ts';
import { outcomeProblems, workflowProblems } from './check-outcomes.ts';
import { DAY_MS } from './fake-clock.ts';
import { GROWTH_DAYS_MIN, growthProblems } from './growth.ts';
import { Ledger } from './ledger.ts';
import { measure, type Sample, verifyBackupFile } from './measure.ts';
import { CUSTOMERS, expectedOutcomes, JOBS, type Outcome } from './schedules.ts';
import { STEPS, setUp, submitDay } from './workload.ts';
import { AGENT, BACKUPS_KEPT, YearCluster } from './year-cluster.ts';

const DAYS = Number(process.env['CARILLON_YEAR_DAYS'] ?? 731);
assert.ok(Number.isInteger(DAYS) && DAYS >= 14, 'CARILLON_YEAR_DAYS must be a whole number, at least 14');
/** In the future, so that nats-server accepts the certificates. */
const START_MS = Date.UTC(new Date().getUTCFullYear() + 1, 0, 1, 12);
const DIRECTORY = join(projectRoot(), '.build', 'year');
/** s3 is never restarted, so only renewals keep its certificate valid. */
const RESTARTED = ['s1', 's2', AGENT];

interface Year {
  readonly cluster: YearCluster;
  readonly ledger: Ledger;
  readonly outcomes: Map<string, readonly Outcome[]>;
  readonly samples: Sample[];
  readonly agentKeys: Set<string>;
}

test(`a cluster runs for ${DAYS} days without an operator`, async (context) => {
  rmSync(DIRECTORY, { recursive: true, force: true });
  mkdirSync(DIRECTORY, { recursive: true });
  const cluster = await YearCluster.inFolder(DIRECTORY, START_MS);
  const receiver = await startWebReceiver(({ path }) => (path === '/gone' ? [410, 'gone'] : [200, 'ok']));
  context.after(() => Promise.all([cluster.close(), receiver.close()]));
  const webhook = (path: string) => ({ type: 'webhook', url: receiver.url + path });
  await cluster.start({
    receivers: { ops: webhook('/ops'), gone: webhook('/gone') },
    rules: [{ to: ['ops', 'gone'] }],
  });
  await setUp(cluster);
  await cluster.replaceWorker('worker-0', 'SIGTERM');
  const ledger = new Ledger(cluster.path('ledger'));
  const year: Year = { cluster, ledger, outcomes: new Map(), samples: [], agentKeys: new Set() };

  for (let day = 1; day <= DAYS; day += 1) {
    await runDay(year, day);
    if (day % 7 === 0 || day === DAYS) await checkWeek(year, day);
    if (day % 7 !== 2) continue;
    await untilIdle(cluster, day);
    if (day % 28 === 9) await cluster.restartWith(RESTARTED[Math.floor(day / 28) % 3] ?? '', signalOf(day % 56 === 9));
    await cluster.replaceWorker(`worker-${day}`, signalOf(day % 56 === 23));
  }

  const outcomes = [...year.outcomes.values()].flat();
  const counts = {
    scheduledTimes: outcomes.length,
    missed: outcomes.filter(({ outcome }) => outcome === 'missed').length,
    executions: ledger.executions,
    notifications: receiver.requests.length,
    verifiedStates: year.samples.length,
    renewalsOfS3: cluster.node('s3').log().split('has renewed its certificate').length - 1,
    agentKeys: year.agentKeys.size,
  };
  context.diagnostic(JSON.stringify(counts));
  await context.test('the last backups are kept, and verify', () => checkBackups(cluster));
  await context.test('the servers are healthy, and their states are equal', () => checkServers(cluster));
  const skip = DAYS < GROWTH_DAYS_MIN && `needs ${GROWTH_DAYS_MIN} days`;
  await context.test('the agent keeps renewing its key', { skip }, () => assert.ok(counts.agentKeys > DAYS / 45));
  await context.test('nothing keeps growing', { skip }, () => assert.deepEqual(growthProblems(year.samples), []));
});

async function runDay({ cluster, ledger, outcomes }: Year, day: number): Promise<void> {
  const noonMs = START_MS + day * DAY_MS;
  cluster.clock.stepTo(noonMs);
  for (const [name, schedule] of Object.entries({ ...JOBS, ...CUSTOMERS })) {
    const due = expectedOutcomes(schedule, noonMs - DAY_MS, noonMs);
    outcomes.set(name, [...(outcomes.get(name) ?? []), ...due]);
    for (const { atMs } of due.filter(({ outcome }) => outcome === 'ran'))
      for (const job of name === 'extract' ? [name, ...Object.keys(STEPS)] : [name]) ledger.expect(day, job, atMs);
  }
  // Requests must not reach the leader while it still has yesterday's time.
  await untilNoProblems(day, () => (ledger.hasUnsettled ? [] : ['nothing has run']));
  await submitDay(cluster, ledger, day, noonMs);
  await untilNoProblems(day, () => ledger.settle(day));
}

async function checkWeek({ cluster, outcomes, samples, agentKeys }: Year, day: number): Promise<void> {
  for (const [name, expected] of outcomes) await untilNoProblems(day, () => outcomeProblems(cluster, name, expected));
  await untilNoProblems(day, () => workflowProblems(cluster, outcomes.get('extract') ?? []));
  const sample = await measure(cluster, day);
  samples.push(sample);
  const seconds = Math.round(process.uptime());
  appendFileSync(cluster.path('samples.jsonl'), `${JSON.stringify({ day, seconds, ...sample.sizes })}\n`);
  // Renewals and backups are polled every five real seconds, which is several days here.
  const weekAgoMs = cluster.clock.now() - 7 * DAY_MS;
  await untilNoProblems(day, async () =>
    [...(await certificateExpiries(cluster))]
      .filter(([, untilMs]) => untilMs < weekAgoMs + 90 * DAY_MS)
      .map(([listener]) => `the certificate of ${listener} is older than a week`),
  );
  await untilNoProblems(day, () => backupProblems(cluster, weekAgoMs));
  agentKeys.add(JSON.parse(readFileSync(join(cluster.node(AGENT).directory, 'agent-credentials.json'), 'utf8')).seed);
}

/** Work that is killed before it is reported would rightly be lost, or run twice. */
function untilIdle(cluster: YearCluster, day: number): Promise<void> {
  return untilNoProblems(day, async () => {
    const { items } = await cluster.call('GET', '/v1/busy?consistent=true');
    return items.map((attempt) => `${attempt['job_name']} is still running`);
  });
}

function backupProblems(cluster: YearCluster, sinceMs: number): readonly string[] {
  const files = readdirSync(cluster.path('backups'));
  if (files.length > BACKUPS_KEPT) return [`too many backup files: ${files}`];
  return files.some((file) => (readBackupName(file)?.atMs ?? 0) >= sinceMs) ? [] : [`no recent backup: ${files}`];
}

async function checkBackups(cluster: YearCluster): Promise<void> {
  await untilNoProblems(DAYS, () => backupProblems(cluster, START_MS + DAYS * DAY_MS));
  const files = readdirSync(cluster.path('backups'));
  assert.equal(files.length, BACKUPS_KEPT);
  for (const file of files) await verifyBackupFile(cluster.path(`backups/${file}`));
}

async function checkServers(cluster: YearCluster): Promise<void> {
  const read = (name: string, path: string) => cluster.node(name).call('GET', path, { headers: cluster.headers });
  for (const name of SERVERS)
    await untilNoProblems(DAYS, async () => {
      const [health, { text }] = [await read(name, '/health'), await read(name, '/metrics')];
      assert.doesNotMatch(text, /^carillon_state_comparisons_total.*"different".* [1-9]/m);
      if (health.body['status'] !== 'healthy') return [`${name}: ${health.text}`];
      return /^carillon_state_comparisons_total.*"equal".* [1-9]/m.test(text) ? [] : [`${name} has compared no state`];
    });
}

async function untilNoProblems(day: number, find: () => readonly string[] | Promise<readonly string[]>): Promise<void> {
  let problems: readonly string[] = [];
  const probe = async (): Promise<true | undefined> => {
    problems = await find();
    return problems.length === 0 || undefined;
  };
  await until('all is as expected', probe, 45_000).catch((error: Error) =>
    assert.fail(`day ${day}: ${[error.message, ...problems.slice(0, 20)].join('\n')}\nThe logs are in ${DIRECTORY}`),
  );
}

function signalOf(isCrash: boolean): NodeJS.Signals {
  return isCrash ? 'SIGKILL' : 'SIGTERM';
}

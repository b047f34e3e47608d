/**
 * Follows "Upgrade" and "Roll back" in docs/production.md in the middle of an outage: a database is down, a token is about to
 * expire, and a queue fails now and then. An incident ends only after a quiet period, which the last phase skips with clock steps.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { openBackup } from '../../src/backup/backup-file.ts';
import { HOUR_MS, MINUTE_MS } from '../../src/base/time-units.ts';
import type { connect } from '../../src/client/connect.ts';
import { Cluster, SERVERS } from '../helpers/cluster.ts';
import { MAIN_COMMAND, type ProcessResult, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { releasedBuild, releasedMain } from '../helpers/released-build.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';
import { FakeClock } from '../year/fake-clock.ts';
import { Inbox, RECEIVERS, type Receiver, textsOf } from './upgrade-incidents/inbox.ts';
import { QUEUE, Workload } from './upgrade-incidents/workload.ts';

type Command = readonly [string, ...string[]];

/** The last release without the event type `incident`. */
const RELEASE = await releasedBuild('a4a1ec50');
const OLD_LEVEL = 15;
const OLD_MAIN = await releasedMain(RELEASE);
const OLD: Command = [process.execPath, OLD_MAIN];
const HOLD: Command = ['env', `CARILLON_HOLD_FEATURE_LEVEL=${OLD_LEVEL}`];
const ARCHIVE = await temporaryDirectory();
const REPORTS = Array.from({ length: 20 }, (_unused, number) => `report-${number}`);
const SWITCHED: readonly Receiver[] = ['ops', 'pager'];
const UNCHANGED: readonly Receiver[] = ['team', 'tickets'];
const INCIDENT_OF_QUEUE = /mail has (been failing|failed now and then)|mail failed (at|now and then)|Resolved: mail/;
/** Long enough for the leader to look for problems, and to ship its log. */
const ROUND_MS = 11_000;

test('an upgrade and a rollback with open incidents lose no work, flood no receiver, and keep the archive whole', async (t) => {
  const { cluster, workload, inbox, clock } = await start(t);
  const endPhase = messageCounter(inbox, workload);
  await startOutage(cluster);
  await inbox.expect(RECEIVERS, /token deploy/, /invalid address/, ...forEachReport('failed'));
  await endPhase('outage', REPORTS.length + 1);

  const upgradeMs = Date.now();
  const heldPhases = { upgrade: MAIN_COMMAND, rollback: OLD, 'second upgrade': MAIN_COMMAND };
  for (const [phase, command] of Object.entries(heldPhases)) {
    await restartAll(cluster, [...HOLD, ...command]);
    await runJobs(cluster, ['report-0']);
    await Promise.all([pause(ROUND_MS), command === OLD && verifyWithRelease()]);
    await inbox.expect(RECEIVERS, /report-0\b.*failed/);
    assert.equal((await cluster.status())['feature_level'], OLD_LEVEL);
    await endPhase(phase, 1);
  }
  await restartAll(cluster, [...clock.prefix, ...MAIN_COMMAND]);
  await cluster.untilNewestLevel();
  await pause(ROUND_MS);
  await endPhase('end of the hold', 0);

  for (const name of SWITCHED) await succeed(cluster.cli('notification', 'update', name, '--on', 'incident'));
  await inbox.expect(
    SWITCHED,
    /20 jobs have been failing.*refused/,
    /Problem in .*token deploy/,
    /mail (has|failed) .*invalid address/,
  );
  await workload.finish();
  await endPhase('switch to incidents', 0, 3);

  await writeFile(cluster.path('repaired'), '');
  await cluster.call('DELETE', '/v1/tokens/deploy');
  await refreshExpiries(cluster);
  await runJobs(cluster, REPORTS);
  console.log(await workload.assertExactlyOnce(cluster));
  await checkArchive(t, cluster, workload, upgradeMs);
  clock.stepTo(clock.now() + HOUR_MS);
  await inbox.expect(UNCHANGED, /Resolved .*token deploy/, ...forEachReport('has recovered'));
  // This takes a minute, after which the servers believe the step.
  await inbox.expect(['team'], /mail, summary: failed/, /mail, summary: recovered/);
  // For an incident whose quiet period began only after the first step.
  clock.stepTo(clock.now() + 6 * MINUTE_MS);
  await inbox.expect(SWITCHED, /Resolved: 20 jobs have recovered/, /Resolved .*token deploy/);
  await inbox.expect(['pager'], /Resolved: mail/);
  // People may have been told of the queue's failure only once, in the past tense.
  if (!/mail failed at/.test(textsOf(inbox.all('ops')))) await inbox.expect(['ops'], /Resolved: mail/);
  await endPhase('repair', REPORTS.length + 1, 4);
  assertWebhooksKnowAll(inbox, workload);
});

async function start(t: TestContext) {
  const cluster = await Cluster.start({
    command: OLD,
    token: randomBytes(32).toString('hex'),
    serverArgs: ['--backup-dir', ARCHIVE, '--backup-continuous'],
  });
  const clock = new FakeClock(cluster.path('clock'), Date.now() + 100);
  const server = await startWebReceiver();
  const library: { readonly connect: typeof connect } = await import(
    pathToFileURL(join(RELEASE, 'dist/src/client/connect.js')).href
  );
  await cluster.untilAllServeNats();
  const workload = new Workload(cluster, await library.connect(cluster.nats.url, { cluster: cluster.name }));
  t.after(async () => {
    const servers = [...cluster.servers.values()];
    try {
      await workload.close();
    } finally {
      await Promise.all([cluster.close(), server.close()]);
    }
    for (const { pid } of servers) clock.release(pid);
  });
  const inbox = new Inbox(cluster, server);
  await inbox.subscribe();
  await workload.start();
  return { cluster, workload, inbox, clock };
}

async function startOutage(cluster: Cluster): Promise<void> {
  const token = await cluster.call('POST', '/v1/tokens/deploy', {
    body: { role: 'viewer', expires: '1h' },
    status: 201,
  });
  await cluster.call('GET', '/v1/jobs', { headers: { Authorization: `Bearer ${token.body['token']}` } });
  await refreshExpiries(cluster);
  const command = `test -e ${cluster.path('repaired')} || { echo db1: connection refused >&2; exit 1; }`;
  for (const name of REPORTS)
    await cluster.call('POST', '/v1/jobs', { body: { name, schedule: '@manually', command, targets: 1 }, status: 201 });
  await runJobs(cluster, REPORTS);
}

/** Otherwise the servers check for expiry only once a minute. */
async function refreshExpiries(cluster: Cluster): Promise<void> {
  await cluster.call('GET', '/v1/doctor');
}

async function runJobs(cluster: Cluster, names: readonly string[]): Promise<void> {
  for (const name of names) await cluster.call('POST', `/v1/jobs/${name}/run?wait=false`, { status: 202 });
}

function forEachReport(words: string): readonly RegExp[] {
  return REPORTS.map((name) => new RegExp(`${name}\\b.*${words}`));
}

async function restartAll(cluster: Cluster, command: Command): Promise<void> {
  for (const name of SERVERS) {
    await cluster.restart(name, undefined, command);
    await cluster.untilAlive(name);
  }
}

/**
 * Returns a function that prints and limits the number of messages since its previous call. The queue's events have their
 * own limit: a failure and a recovery for each failed run, and one more for each restart, which may repeat a delivery.
 */
function messageCounter(inbox: Inbox, workload: Workload) {
  let countedFailures = 0;
  return async (phase: string, max: number, switchedMax = max): Promise<void> => {
    await inbox.untilDelivered();
    const failures = workload.failedRuns.length - countedFailures;
    countedFailures += failures;
    const counts = RECEIVERS.map((receiver) => {
      const messages = inbox.take(receiver);
      const ofQueue = messages.filter(({ text }) => /\bmail\b/.test(text) && !INCIDENT_OF_QUEUE.test(text)).length;
      const others = messages.length - ofQueue;
      const flood = `too many messages for ${receiver} during the ${phase}:\n${textsOf(messages)}`;
      assert.ok(others <= (SWITCHED.includes(receiver) ? switchedMax : max), flood);
      assert.ok(ofQueue <= 2 * failures + SERVERS.length, flood);
      return `${receiver} ${others} + ${ofQueue}`;
    });
    console.log(`${phase}: ${counts.join(', ')} (the second numbers are for ${failures} stray failures)`);
  };
}

function assertWebhooksKnowAll(inbox: Inbox, { failedRuns }: Workload): void {
  // A repeated delivery keeps its ID.
  const events = [...new Map(inbox.all('tickets').map((event) => [event.id, event])).values()];
  const failures = events.filter(({ job, happening }) => job?.name === QUEUE && happening === 'failed');
  assert.deepEqual(failures.map(({ run }) => run?.id).sort(), failedRuns.toSorted());
  for (const [name, happening] of new Map(events.map((event) => [event.job?.name, event.happening])))
    assert.match(String(happening), /recovered|resolved/, `the last event of ${name} is ${happening}`);
  const incidents = inbox.all('pager').flatMap(({ incident }) => incident ?? []);
  for (const [key, state] of new Map(incidents.map((incident) => [incident.key, incident.state])))
    assert.equal(state, 'resolved', `${key} is still open`);
}

async function verifyWithRelease(): Promise<void> {
  await promisify(execFile)(process.execPath, [OLD_MAIN, 'backup', 'show', ARCHIVE, '--verify']);
}

/** Replaying the log of both versions must give exactly the cluster's state. */
async function checkArchive(t: TestContext, cluster: Cluster, workload: Workload, upgradeMs: number): Promise<void> {
  const [taken, replayed] = [cluster.path('taken'), cluster.path('replayed')];
  await succeed(cluster.cli('backup', taken));
  const { head, end } = await openBackup(taken);
  const [target] = await Promise.all([startDevNode(), pause(ROUND_MS / 2)]);
  t.after(() => target.stop('SIGKILL'));
  const replay = () => cluster.cli('backup', replayed, '--archive', ARCHIVE, '--as-of', `entry:${head.index}`);
  await until('the archive has caught up', async () => (await replay()).code === 0 || undefined);

  const copy = await openBackup(replayed);
  assert.deepEqual([copy.head, copy.end], [head, end]);
  await succeed(cluster.cli('backup', 'show', replayed, '--verify'));
  const listing = await succeed(cluster.cli('backup', 'list', ARCHIVE, '--verify', '--json'));
  const { timelines } = JSON.parse(listing) as { timelines: readonly { periods: readonly { from: string }[] }[] };
  const starts = timelines.flatMap(({ periods }) => periods.map(({ from }) => Date.parse(from)));
  assert.ok(starts.length === 1 && Math.min(...starts) < upgradeMs, `the archive has a gap: ${listing}`);
  await succeed(target.cli('restore', ARCHIVE));
  await workload.assertExactlyOnce(target);
}

async function succeed(command: Promise<ProcessResult>): Promise<string> {
  const { code, out, error } = await command;
  assert.equal(code, 0, out + error);
  return out;
}

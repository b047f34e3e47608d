/**
 * Follows "Upgrade" and "Roll back" in docs/production.md in the middle of an outage: a database is down, a token is about to
 * expire, and a queue fails now and then. An incident ends only after a quiet period, which the last phase skips with clock steps.
 */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { HOUR_MS, MINUTE_MS } from '../../src/base/time-units.ts';
import { type Cluster, SERVERS } from '../helpers/cluster.ts';
import { MAIN_COMMAND } from '../helpers/dev-node.ts';
import { releasedBuild, releasedMain } from '../helpers/released-build.ts';
import { checkArchive, ROUND_MS, succeed, verifyWithRelease } from './upgrade-incidents/archive.ts';
import { type Inbox, RECEIVERS, type Receiver, textsOf } from './upgrade-incidents/inbox.ts';
import { REPORTS, refreshExpiries, runJobs, startOutage } from './upgrade-incidents/outage.ts';
import { startRelease } from './upgrade-incidents/start-release.ts';
import { QUEUE, type Workload } from './upgrade-incidents/workload.ts';

type Command = readonly [string, ...string[]];

/** The last release without the event type `incident`. */
const RELEASE = await releasedBuild('a4a1ec50');
const OLD_LEVEL = 15;
const OLD_MAIN = await releasedMain(RELEASE);
const OLD: Command = [process.execPath, OLD_MAIN];
const HOLD: Command = ['env', `CARILLON_HOLD_FEATURE_LEVEL=${OLD_LEVEL}`];
const SWITCHED: readonly Receiver[] = ['ops', 'pager'];
const UNCHANGED: readonly Receiver[] = ['team', 'tickets'];
const INCIDENT_OF_QUEUE = /mail has (been failing|failed now and then)|mail failed (at|now and then)|Resolved: mail/;

test('an upgrade and a rollback with open incidents lose no work, flood no receiver, and keep the archive whole', async (t) => {
  const { cluster, workload, inbox, clock } = await startRelease(t, RELEASE, 'all-problems');
  const endPhase = messageCounter(inbox, workload);
  await startOutage(cluster);
  await inbox.expect(RECEIVERS, /token deploy/, /invalid address/, ...forEachReport('failed'));
  await endPhase('outage', REPORTS.length + 1);

  const upgradeMs = Date.now();
  const heldPhases = { upgrade: MAIN_COMMAND, rollback: OLD, 'second upgrade': MAIN_COMMAND };
  for (const [phase, command] of Object.entries(heldPhases)) {
    await restartAll(cluster, [...HOLD, ...command]);
    await runJobs(cluster, ['report-0']);
    await Promise.all([pause(ROUND_MS), command === OLD && verifyWithRelease(OLD_MAIN)]);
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

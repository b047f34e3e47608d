/**
 * Makes an operator's mistakes in the deployment of `game-day/`, and repairs them with the commands that Carillon and
 * docs/compose.md print. The application runs throughout. Each test continues with the same deployment.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { blocksOf, RECOVERY_SECTIONS } from './compose-page.ts';
import { type DockerDaemon, prepareDocker, startDockerDaemon } from './docker-daemon.ts';
import { Deployment } from './game-day/deployment.ts';
import { describeLedger } from './game-day/ledger.ts';
import { SecureCluster, untilScraped, WAIT_MS } from './secure-cluster.ts';

/** Only the attempts that are running during a deletion or a shutdown may be repeated. */
const WORKER_SLOTS = 4;
/** These alerts count the events of the last minutes, so no repair ends them. */
const PAST_EVENTS = new Set(['CarillonRunFailed', 'CarillonTimeMissed', 'CarillonWorkLost']);

const isEnabled = process.env['CARILLON_TEST_DEPLOY'] === '1';
const skipReason = isEnabled ? await prepareDocker() : 'starts containers: run it with `npm run test:deploy`';
if (skipReason !== undefined) test('a deployment recovers from mistakes', { skip: skipReason }, () => {});

describe('a deployment with a running application', { skip: skipReason !== undefined }, () => {
  let daemon: DockerDaemon;
  let deployment: Deployment;
  let repeats = { mails: 0, pages: 0 };
  before(async () => {
    daemon = await startDockerDaemon();
    deployment = new Deployment(await SecureCluster.clone(daemon));
    await deployment.start();
  });
  after(async () => {
    try {
      await deployment?.remove();
    } finally {
      await daemon?.stop();
    }
  });

  const read = async (path: string) => (await deployment.cluster.call('GET', path)).body;
  const paste = (output: string, label: string) => deployment.shell(printedCommand(output, label));

  /** Retries the failures until every order and every page of an import that has been accepted so far is done. */
  async function assertBalanced(repeatsMax: number): Promise<string> {
    const { orders, pages } = await deployment.ledger();
    const accepted = new Set([...orders.accepted, ...pages.accepted]);
    await eventually(async () => {
      for (const queue of ['mail', 'catalog']) await deployment.retryFailures(queue);
      const now = await deployment.ledger();
      const missing = [...now.orders.missing, ...now.pages.missing].filter((id) => accepted.has(id));
      assert.deepEqual({ missing }, { missing: [] });
    });
    const ledger = await deployment.ledger();
    const [earlier, summary] = [repeats, describeLedger(ledger)];
    repeats = { mails: ledger.orders.repeats + ledger.reminders.repeats, pages: ledger.pages.repeats };
    assert.ok(repeats.mails - earlier.mails <= repeatsMax, summary);
    assert.ok(repeats.pages - earlier.pages <= repeatsMax, summary);
    assert.deepEqual(ledger.lateReminders, []);
    return summary;
  }

  test('the service cli can read the continuous backup', async () => {
    await deployment.untilAccepted(30);

    await eventually(() => deployment.runBlock('Continuous backup'));
  });

  test('a deletion is undone after the application has created its queue again', async (t) => {
    const deletion = await deployment.runBlock('Undo a deletion');
    await deployment.untilAccepted(5);

    const undone = await deployment.runBlock('Undo a deletion', 1);

    const commands = blocksOf('Undo a deletion')[1]?.lines.filter((line) => line !== '');
    assert.deepEqual(commands, [printedCommand(deletion, 'to undo this'), printedCommand(undone, 'to let it run')]);
    t.diagnostic(await assertBalanced(WORKER_SLOTS));
  });

  test('a purge is undone with the command that it prints', async (t) => {
    const purge = await deployment.shell('carillon queue purge mail --yes');

    await paste(purge, 'to undo this');

    t.diagnostic(await assertBalanced(0));
  });

  test('a purge that deleted the payloads is undone from the continuous backup', async (t) => {
    const purge = await deployment.shell('carillon queue purge mail --delete-payloads --yes');

    await paste(await paste(purge, 'to undo this'), 'to let it run');

    t.diagnostic(await assertBalanced(0));
  });

  test('after `down -v`, the empty cluster refuses work, and the restore returns every accepted order', async (t) => {
    await deployment.shell(`carillon job add tick --schedule '*/5 * * * * *' --command true --timeout 1m`);
    await deployment.shell('docker compose down -v');

    await deployment.runBlock('Restore a lost cluster');
    await assert.rejects(deployment.shell('carillon queue create mail'), /to restore: carillon restore \/backups/);
    await deployment.restoreAndCatchUp();

    await deployment.untilAccepted(5);
    t.diagnostic(await assertBalanced(WORKER_SLOTS));
  });

  test('no problem is left open, and backups, agents, Prometheus and Slack work again', async (t) => {
    await deployment.shell('touch ~/shop/closed');
    await deployment.cluster.untilAllOnline();
    await untilScraped();

    t.diagnostic(await assertBalanced(0));
    await eventually(async () => {
      assert.deepEqual((await read('/v1/cluster'))['problems'] ?? [], []);
      assert.deepEqual((await read('/v1/attention'))['items'], []);
      const { data } = Object(await (await fetch('http://127.0.0.1:9090/api/v1/alerts')).json());
      const alerts: readonly { state: string; labels: { alertname: string } }[] = data.alerts;
      const firing = alerts.filter(({ state, labels }) => state === 'firing' && !PAST_EVENTS.has(labels.alertname));
      assert.deepEqual(firing, []);
    });
    await deployment.shell(`carillon doctor --skip=survival,clocks,disks
      carillon exec true
      carillon notification test ops`);
  });

  test('after two servers have lost their volumes, the third recovers the cluster with every accepted order', async (t) => {
    await deployment.shell('rm ~/shop/closed');
    await deployment.untilAccepted(10);
    // Only the leader is certain to have the most recent orders.
    await deployment.shell('touch ~/shop/closed');
    await deployment.shell(`format='{{range .Mounts}}{{if eq .Destination "/data"}}{{.Name}}{{end}}{{end}}'
      volumes=$(docker inspect --format "$format" $(docker compose ps --quiet s2 s3))
      docker compose kill s2 s3
      docker compose rm --force s2 s3
      docker volume rm $volumes`);

    await deployment.runBlock('Recover from one server');

    await deployment.cluster.untilAllOnline();
    await deployment.shell('rm ~/shop/closed');
    await deployment.untilAccepted(5);
    t.diagnostic(await assertBalanced(WORKER_SLOTS));
  });

  test('every block of commands has run', () => {
    for (const heading of RECOVERY_SECTIONS)
      for (const index of blocksOf(heading).keys()) assert.ok(deployment.blocksRun.has(`${heading} ${index}`), heading);
  });
});

function printedCommand(output: string, label: string): string {
  return new RegExp(`${label}.*?: (carillon .*)`).exec(output)?.[1] ?? assert.fail(`no "${label}" in:\n${output}`);
}

/** Repeats a check until it passes. At the deadline, it throws the last failure. */
async function eventually(check: () => Promise<unknown>): Promise<void> {
  for (const deadlineMs = performance.now() + WAIT_MS; ; await pause(2_000)) {
    try {
      await check();
      return;
    } catch (error) {
      if (performance.now() > deadlineMs) throw error;
    }
  }
}

/**
 * How the leader sends notifications. Their `readers` are `people` or `programs` (automated subscribers). `wishes` are
 * notification subscriptions, and a `happening` is an event type.
 */
import assert from 'node:assert/strict';
import type { Job } from '../../../src/jobs/job.ts';
import { describeMiss } from '../../../src/jobs/runs/describe-wait.ts';
import type { JobNotification } from '../../../src/messages/notification.ts';
import type { NotificationSubscription } from '../../../src/messages/subscriptions.ts';
import { SlowRuns } from '../../../src/scheduler/leader/slow-runs.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { OpenRow } from '../../../src/scheduler/state/model/rows.ts';
import { test } from '../../helpers/slow.ts';
import { Machine, makeFinish, SECOND_MS } from '../machine.ts';
import { put, Server } from '../server.ts';

const MINUTE_MS = 60 * SECOND_MS;

/** A leader that subscribes to failed and slow runs, and a manual job. */
function setup(changes: Partial<Job> = {}, audiences: readonly NotificationSubscription['readers'][] = ['people']) {
  const server = new Server();
  server.subscriptions = audiences.map((audience) => ({
    happenings: ['failed', 'slow'],
    labels: {},
    readers: audience,
  }));
  server.lead();
  server.hello('n1');
  server.advance(6 * SECOND_MS, ['n1']);
  put(server, { name: 'backup', ...changes });
  const startRun = () => {
    server.submit({ type: 'run-job', name: 'backup' });
    server.advance(SECOND_MS, ['n1']);
    return server.sentTo('n1', 'execute').at(-1)?.items[0]?.execution ?? '';
  };
  const fail = () => {
    server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(startRun(), 'failed', { exitCode: 3 })] });
    server.advance(SECOND_MS, ['n1']);
  };
  return { server, startRun, fail };
}

function sentNotifications({ deliveries }: Server): JobNotification[] {
  return deliveries.flatMap((message) => (message.type === 'send' ? [message.message] : []));
}

test('the leader sends a failure notification immediately, and removes it once delivered', () => {
  const { server, fail } = setup();

  fail();

  const [message, ...others] = sentNotifications(server);
  assert.equal(others.length, 0);
  assert.equal(message?.happening, 'failed');
  assert.equal(message.reason, 'exit code 3');
  assert.equal(message.mayBeRepeated, false);
  assert.equal(server.machine.state.meta.messages?.due, 0);
});

test('a failure notification mentions that the failure paused the job', () => {
  const { server, fail } = setup({ pauseAfter: 1 });

  fail();

  assert.equal(sentNotifications(server)[0]?.reason, 'exit code 3. The job is paused: 1 failed runs in a row');
});

test('a missed-run notification gives the tag that no node matched, as `job why` does', { slow: true }, () => {
  const { server } = setup({
    schedule: '@every 1h',
    startWithinMs: MINUTE_MS,
    tags: { role: 'db' },
    notify: { to: ['ops@example.org'] },
  });

  server.advance(70 * MINUTE_MS, ['n1']);

  assert.deepEqual(
    sentNotifications(server).map(({ happening, reason }) => [happening, reason]),
    [['missed', 'no node matched the tag role=db']],
  );
});

test('a notification about several scheduled times missed while there was no leader says how many were missed', () => {
  const reason = describeMiss('window-passed', { lack: undefined, tags: null, nodes: null });
  for (const [hours, expected] of [
    [2, reason],
    [3, `2 scheduled times: ${reason}`],
  ] as const) {
    const { server } = setup({ schedule: '@every 1h', notify: { on: ['missed'], to: ['ops@example.org'] } });
    server.role({ role: 'follower' });
    server.machine.clock.advance((60 * hours + 30) * MINUTE_MS);

    server.lead();
    server.advance(10 * SECOND_MS, ['n1']);

    assert.deepEqual(
      sentNotifications(server).map(({ reason }) => reason),
      [expected],
    );
  }
});

test("a lost-run notification explains why the job's retries were not used", () => {
  for (const [changes, reason] of [
    [{ retries: 2 }, 'its node died; a lost attempt is tried again only with on_lost: retry'],
    [{}, 'its node died'],
  ] as const) {
    const { server, startRun } = setup(changes);
    const finishes = [makeFinish(startRun(), 'lost')];

    server.from({ type: 'finish', node: 'n1', boot: 1, finishes });
    server.advance(SECOND_MS, ['n1']);

    assert.equal(sentNotifications(server)[0]?.reason, reason);
  }
});

test('a missed start deadline sends a notification with the tag that no node matched, and later a recovery notification', {
  slow: true,
}, () => {
  const { server } = setup({
    schedule: '@every 1h',
    mustStartWithinMs: MINUTE_MS,
    startWithinMs: 10 * MINUTE_MS,
    tags: { role: 'db' },
    notify: { to: ['ops@example.org'] },
  });
  server.advance(62 * MINUTE_MS, ['n1']);

  put(server, { name: 'backup', notify: { to: ['ops@example.org'] } });
  server.submit({ type: 'run-job', name: 'backup' });
  server.advance(SECOND_MS, ['n1']);
  const execution = server.sentTo('n1', 'execute').at(-1)?.items[0]?.execution ?? '';
  server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(execution, 'succeeded')] });
  server.advance(SECOND_MS, ['n1']);

  assert.deepEqual(
    sentNotifications(server).map(({ happening, reason }) => [happening, reason]),
    [
      ['not-started', 'no run had started 1m after its scheduled time: no node matched the tag role=db'],
      ['recovered', ''],
    ],
  );
});

test('a notification is resent only to the failed receivers, flagged as a repeat where it may have arrived', () => {
  const { server, fail } = setup();
  const failures = [
    { receiver: 'down', error: 'connection refused' },
    { receiver: 'slow', error: 'no answer in time', mayHaveIt: true },
  ] as const;
  server.recipients = ['good', 'down', 'slow'];
  server.deliver = ({ only }) => failures.filter(({ receiver }) => only?.includes(receiver));
  fail();

  server.deliver = () => [];
  server.advance(MINUTE_MS, ['n1']);

  const sent = sentNotifications(server);
  assert.equal(new Set(sent.map(({ id }) => id)).size, 1);
  assert.deepEqual(
    server.deliveries.map(({ only }, index) => `${only} ${sent[index]?.mayBeRepeated}`),
    ['good false', 'down false', 'slow false', 'down false', 'slow true'],
  );
  assert.equal(server.machine.state.meta.messages?.due, 0);
});

test('notifications of failures below the `notify.after` threshold are flagged for automated subscribers only', () => {
  const { server, fail } = setup({ notify: { after: 2 } }, ['people', 'programs']);

  fail();
  fail();

  assert.deepEqual(
    sentNotifications(server).map(({ failures, isForPrograms }) => [failures, isForPrograms]),
    [
      [1, true],
      [2, undefined],
    ],
  );
});

test("a run's end notification waits for its start notification, even if delivery of the start notification hangs", () => {
  const { server, fail } = setup({ notify: { on: ['started', 'failed'], to: ['ops'] } });
  server.deliver = () => null;

  fail();
  assert.deepEqual(
    sentNotifications(server).map(({ happening }) => happening),
    ['started'],
  );
  server.deliver = () => [];
  server.advance(2 * MINUTE_MS, ['n1']);

  assert.deepEqual(
    sentNotifications(server).map(({ happening }) => happening),
    ['started', 'started', 'failed'],
  );
});

test('a new leader resends notifications with no recorded delivery result, flagged as possible repeats', () => {
  const { server, fail } = setup();
  server.deliver = () => null;
  fail();
  server.role({ role: 'follower' });
  server.deliver = () => [];

  server.lead();
  server.advance(SECOND_MS, ['n1']);

  assert.deepEqual(
    sentNotifications(server).map(({ mayBeRepeated }) => mayBeRepeated),
    [false, true],
  );
  assert.equal(server.machine.state.meta.messages?.due, 0);
});

test('a run lost in a restore is notified once, when the restore completes', () => {
  const { server, startRun } = setup();
  const { state } = server.machine;
  server.deliver = () => null;
  startRun();
  state.meta = { ...state.meta, restoring: { backup: 'backup', after: '', rows: 0, isComplete: true } };

  server.lead();
  server.advance(10 * SECOND_MS, ['n1']);

  assert.equal(state.meta.restoring, undefined);
  assert.deepEqual(
    sentNotifications(server).map(({ happening, mayBeRepeated }) => [happening, mayBeRepeated]),
    [['failed', false]],
  );
});

test('a run that exceeds its slowness threshold is notified once, while still running', { slow: true }, () => {
  for (const [earlierMinutes, changes, slowAfterMinutes] of [
    [[1, 1, 1], {}, 10],
    [[4, 5, 1], {}, 15],
    [[1, 1, 1], { timeoutMs: 60 * MINUTE_MS }, 30],
    [[1, 1, 1], { notify: { slowerThanMs: 2 * MINUTE_MS, to: ['ops@example.org'] } }, 2],
  ] as const) {
    const { server, startRun } = setup(changes);
    for (const minutes of earlierMinutes) {
      const execution = startRun();
      server.advance(minutes * MINUTE_MS - SECOND_MS, ['n1']);
      server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(execution, 'succeeded')] });
    }
    startRun();

    server.advance(slowAfterMinutes * MINUTE_MS - 2 * SECOND_MS, ['n1']);
    assert.equal(sentNotifications(server).length, 0, `after ${slowAfterMinutes} minutes`);
    server.advance(5 * MINUTE_MS, ['n1']);

    assert.deepEqual(
      sentNotifications(server).map(({ happening, reason }) => `${happening}: ${reason}`),
      [`slow: it has been running for more than ${slowAfterMinutes}m`],
    );
  }
});

test('a slow run that succeeds is notified as recovered, with its duration', () => {
  const { server, startRun } = setup({ notify: { slowerThanMs: 20 * SECOND_MS, to: ['ops@example.org'] } });
  const execution = startRun();

  server.advance(75 * SECOND_MS, ['n1']);
  const finishedAtMs = server.machine.clock.now();
  const times = { startedAtMs: finishedAtMs - 75 * SECOND_MS, finishedAtMs };
  server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(execution, 'succeeded', times)] });
  server.advance(SECOND_MS, ['n1']);

  assert.deepEqual(
    sentNotifications(server).map(({ happening, reason }) => `${happening}: ${reason}`),
    ['slow: it has been running for more than 20s', 'recovered: it took long, and ended after 1m15s'],
  );
});

test('a run whose node has just died is not reported as slow', () => {
  const { server, startRun } = setup({
    notify: { on: ['slow'], slowerThanMs: 20 * SECOND_MS, to: ['ops@example.org'] },
  });
  startRun();
  server.advance(15 * SECOND_MS, ['n1']);

  server.advance(MINUTE_MS);

  assert.deepEqual(sentNotifications(server), []);
});

test('a delivery error too large for a log entry does not block other notifications', { slow: true }, () => {
  const { server, fail } = setup();
  server.refuse = (_, bytes) => (bytes > 20_000 ? 'too-large' : null);
  server.deliver = () =>
    Array.from({ length: 100 }, (_, index) => ({ receiver: `r${index}`, error: 'x'.repeat(600_000) }));
  fail();
  server.deliver = () => [];

  fail();

  assert.equal(sentNotifications(server).length, 3);
  assert.equal(server.machine.state.meta.messages?.due, 0);
});

test('delivery results too large for one log entry are split across several', () => {
  const { server, startRun } = setup();
  server.refuse = (command) => (command.type === 'settle-messages' && command.settled.length > 2 ? 'too-large' : null);
  const finishes = [startRun(), startRun(), startRun()].map((execution) => makeFinish(execution, 'failed'));

  server.from({ type: 'finish', node: 'n1', boot: 1, finishes });
  server.advance(5 * SECOND_MS, ['n1']);

  assert.equal(sentNotifications(server).length, 3);
  assert.equal(server.machine.state.meta.messages?.due, 0);
});

test('more than 100 notification subscriptions are merged into one for human and one for automated subscribers', () => {
  const server = new Server();
  const rules = Array.from({ length: 101 }, (_, index): NotificationSubscription => {
    return { happenings: ['failed'], labels: { team: `t${index}` }, readers: 'people' };
  });
  server.subscriptions = [...rules, { happenings: ['started', 'succeeded'], labels: {}, readers: 'programs' }];

  server.lead();
  server.advance(6 * SECOND_MS);

  assert.deepEqual(server.machine.state.meta.wishes, [
    { happenings: ['failed'], labels: {}, readers: 'people' },
    { happenings: ['started', 'succeeded'], labels: {}, readers: 'programs' },
  ]);
});

test('a notification does not describe a resumed job as paused', () => {
  const { server, fail } = setup();
  const pause = (change: { readonly untilMs: number | null; readonly reason: string } | null) => {
    server.submit({ type: 'set-pause', of: { type: 'job', name: 'backup' }, pause: change });
    server.advance(SECOND_MS, ['n1']);
  };
  pause({ untilMs: null, reason: 'maintenance' });
  pause(null);

  fail();

  assert.equal(sentNotifications(server)[0]?.reason, 'exit code 3');
});

test('the notification dispatcher checks all due deadlines in a single pass', () => {
  const { server } = setup();
  const { state } = server.machine;
  const atMs = server.machine.clock.now() + MINUTE_MS;
  const allKeys = Array.from({ length: 1_200 }, (_, index) => keys.check(atMs, `0-${index + 1_000}`));
  for (const key of allKeys) state.put(key, { type: 'check', checks: [] });
  server.machine.flush();

  server.advance(MINUTE_MS + 6 * SECOND_MS, ['n1']);

  const checked = server.commands('check-times').flatMap(({ checks }) => checks);
  assert.ok(allKeys.every((key) => checked.includes(key)));
});

test('slow runs are detected in batches of at most 50', { slow: true }, () => {
  const machine = new Machine();
  const target = machine.node('n1', { slots: 1_000 });
  const notify = { to: ['ops@example.org'], slowerThanMs: 10 * SECOND_MS };
  const activeAttempts = new Map<string, OpenRow>();
  for (let index = 0; index < 120; index += 1) {
    const uid = machine.put({ name: `job-${index}`, schedule: '0 * * * * *', notify });
    machine.nowMs += MINUTE_MS;
    machine.fire(uid, [target]);
    activeAttempts.set(`${machine.openRuns(uid)[0]?.id}-0-1`, { type: 'open', ...target, assignedMs: machine.nowMs });
  }
  const slowRuns = new SlowRuns();
  const nowMs = machine.nowMs + MINUTE_MS;

  const batchSizes = Array.from({ length: 6 }, () => {
    const slow = slowRuns.find(machine.state, { open: activeAttempts, roster: machine.roster }, nowMs);
    machine.apply({ type: 'check-times', nowMs, checks: [], slow });
    return slow.length;
  });

  assert.equal(Math.max(...batchSizes), 50);
  assert.equal(
    batchSizes.reduce((sum, count) => sum + count),
    120,
  );
});

test('subscribers to missed or waiting runs are notified of a ten-minute wait, and then of the recovery', {
  slow: true,
}, () => {
  for (const on of [
    ['missed', 'recovered'],
    ['waiting', 'recovered'],
  ] as const) {
    const { server } = setup({ schedule: '@every 1h', tags: { role: 'db' }, notify: { to: ['ops@example.org'], on } });
    server.advance(65 * MINUTE_MS, ['n1']);
    assert.deepEqual(sentNotifications(server), []);
    server.advance(6 * MINUTE_MS, ['n1']);

    server.hello('n2', { tags: { role: 'db' } });
    server.advance(SECOND_MS, ['n1', 'n2']);
    const execution = server.sentTo('n2', 'execute').at(-1)?.items[0]?.execution ?? '';
    server.from({ type: 'finish', node: 'n2', boot: 1, finishes: [makeFinish(execution, 'succeeded')] });
    server.advance(SECOND_MS, ['n1', 'n2']);

    assert.deepEqual(
      sentNotifications(server).map(({ happening, reason }) => [happening, reason]),
      [
        ['waiting', 'it has waited for 10m for a node: no node matched the tag role=db'],
        ['recovered', ''],
      ],
    );
  }
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FinishSender } from '../../src/executors/results/finish-sender.ts';
import { uidOf } from '../../src/jobs/ids.ts';
import { makeFinish, NEXT_LEVEL } from '../scheduler/machine.ts';
import { put, Server } from '../scheduler/server.ts';

function setup() {
  const server = new Server({ voters: ['s1'] });
  server.servers.add('s1');
  server.lead();
  server.hello('s1', { isServer: true, knownLevel: NEXT_LEVEL, slots: 1 });
  const uid = put(server, {});
  const ordered = (): string[] =>
    server.sentTo('s1', 'execute').flatMap(({ items }) => items.map(({ execution }) => execution));
  const sender = new FinishSender({
    node: 's1',
    boot: 1,
    leader: () => 's1',
    toLeader: (_, sent) => server.from(sent),
  });
  /** Reports the first attempt's result, and returns whether it was acknowledged. */
  const finish = (length: number): boolean => {
    sender.add(makeFinish(ordered()[0] ?? '', 'succeeded', { result: JSON.stringify('x'.repeat(length)) }));
    sender.send(0);
    server.advance(100);
    return server.sentTo('s1', 'acknowledge').length > 0;
  };
  for (let run = 0; run < 2; run += 1) server.submit({ type: 'run-job', name: 'job' });
  server.heartbeat('s1', { spareBytes: 0 });
  return { server, uid, ordered, finish };
}

for (const length of [60_000, 200_000]) {
  test(`a result of ${length} bytes keeps its slot until the servers have space for it`, () => {
    const { server, ordered, finish } = setup();
    assert.deepEqual([finish(length), ordered().length], [false, 1]);

    server.heartbeat('s1', { spareBytes: 1_000_000 });

    assert.deepEqual([finish(length), ordered().length], [true, 2]);
  });

  test(`deleting its job releases a waiting result of ${length} bytes without logging it`, () => {
    const { server, finish } = setup();
    assert.equal(finish(length), false);

    server.submit({ type: 'delete-job', name: 'job' });

    assert.equal(finish(length), true);
    assert.doesNotMatch(JSON.stringify(server.proposed), /xxxx/);
  });
}

test('a small result needs no spare space', () => {
  assert.equal(setup().finish(4_000), true);
});

test('a node is told which of its kept jobs were deleted, but not about a job that the leader has yet to apply', () => {
  const { server, uid } = setup();
  const other = put(server, { name: 'other' });
  server.submit({ type: 'delete-job', name: 'job' });

  server.heartbeat('s1', { keptJobs: [uid, other, uidOf(0, 1_000_000), 'no/uid'] });

  assert.deepEqual(server.sentTo('s1', 'jobs-deleted'), [{ type: 'jobs-deleted', uids: [uid] }]);
});

test("each change of a node's full disk is recorded once", () => {
  const { server } = setup();

  for (const isScarce of [false, true, true, false, false])
    server.heartbeat('s1', { shortage: { freeBytes: 1, isScarce } });

  assert.deepEqual(
    server.commands('note-disk').map(({ isDiskFull }) => isDiskFull),
    [true, false],
  );
});

test('the leader records which servers lack room for payloads, once some are pinned', () => {
  const { server } = setup();
  const report = (headroomBytes: number) => {
    for (let second = 0; second < 4; second += 1) {
      server.heartbeat('s1', { headroomBytes });
      server.advance(1_000);
    }
    return server.machine.state.meta.payloadShortage;
  };
  const unused = report(0);
  const storedPayload = { id: 'a', bytes: 3, upload: { staged: 0, last: 'AAAA' } };

  server.submit({ type: 'run-job', name: 'job', change: { storedPayload }, terms: { delayMs: 3_600_000 } });

  assert.deepEqual([unused, report(0), report(2 ** 31)], [undefined, ['s1'], undefined]);
});

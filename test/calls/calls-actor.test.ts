import assert from 'node:assert/strict';
import { test } from 'node:test';
import { JOB_FIELDS } from '../../src/jobs/job-fields.ts';
import { encodeCommand } from '../../src/scheduler/state/model/command.ts';
import type { WriteCall } from '../../src/scheduler/state/model/intent.ts';
import { makeCall, makeFinish, makeJob, NEXT_LEVEL, SECOND_MS } from '../scheduler/machine.ts';
import { leadingServer, Server } from '../scheduler/server.ts';

const RUN = { type: 'run-job', name: 'job' } as const;
const DELETE = { type: 'delete-job', name: 'job' } as const;
const PUT = { type: 'put-job', job: makeJob(), runOnCreate: false } as const;

/** A follower of `s2` in a cluster that has been created. */
function follower(): Server {
  const server = new Server();
  server.machine.state.meta = { ...server.machine.state.meta, cluster: 'test' };
  server.role({ role: 'follower', leader: 's2' });
  return server;
}

function codeOf(answers: readonly { readonly type: string }[]): string | undefined {
  const [answer] = answers as readonly { readonly type: string; readonly code?: string }[];
  return answer?.code ?? answer?.type;
}

test('without a leader a call is answered before clients that wait five seconds have gone, and was not carried out', () => {
  const server = new Server();
  const answers = server.submit(PUT);
  server.advance(4_400);
  assert.deepEqual(answers, []);

  server.advance(200);

  assert.equal(codeOf(answers), 'no-leader');
  assert.deepEqual(server.proposed, []);
});

test('a job field of a higher feature level is proposed only once the cluster has reached it', (context) => {
  const { graceMs } = JOB_FIELDS;
  Object.assign(JOB_FIELDS, { graceMs: { ...graceMs, level: NEXT_LEVEL } });
  context.after(() => Object.assign(JOB_FIELDS, { graceMs }));
  const server = leadingServer();
  const put = { ...PUT, job: makeJob({ graceMs: 3_000 }) };

  server.submit(put);
  server.advance(100);
  const { state } = server.machine;
  state.meta = { ...state.meta, featureLevel: NEXT_LEVEL };
  server.submit(put);
  server.advance(100);

  const graces = server.proposed.flatMap((command) => (command.type === 'put-job' ? [command.job.graceMs] : []));
  assert.deepEqual(graces, [undefined, 3_000]);
});

test('a leader that comes in time takes the call', () => {
  const server = new Server();
  const answers = server.submit(PUT);
  server.advance(4_000);

  server.lead();
  server.advance(100);

  assert.equal(codeOf(answers), 'done');
});

test('a call that was appended and is not committed is of unknown outcome', () => {
  const server = leadingServer();
  server.isHolding = true;
  const answers = server.submit(PUT);

  server.advance(10_100, ['n1']);

  assert.equal(codeOf(answers), 'outcome-unknown');
});

test('a call that may have been appended when leadership was lost is of unknown outcome, not refused', () => {
  const server = leadingServer();
  server.isHolding = true;
  server.isMute = true;
  const answers = server.submit(PUT);

  server.role({ role: 'follower', leader: null });
  server.advance(10_100);

  assert.equal(codeOf(answers), 'outcome-unknown');
});

test('a call that the scheduler has and has not answered is never said to be not carried out', () => {
  const server = leadingServer();
  server.isHolding = true;
  server.isMute = true;
  const answers = server.submit(PUT);

  server.advance(6_000, ['n1']);
  assert.equal(answers.length, 0);
  server.advance(4_100, ['n1']);

  assert.equal(codeOf(answers), 'outcome-unknown');
});

test('a call of which raft says nothing is of unknown outcome, not refused', () => {
  const server = leadingServer();
  server.isHolding = true;
  server.isMute = true;
  const answers = server.submit(PUT);

  server.advance(10_100, ['n1']);

  assert.equal(codeOf(answers), 'outcome-unknown');
});

test('a call whose entry was lost with its leader is proposed again by the next', () => {
  const server = leadingServer();
  server.isHolding = true;
  const answers = server.submit(PUT);
  server.lose();
  server.role({ role: 'follower', leader: null });
  assert.deepEqual(answers, []);

  server.lead();
  server.advance(1_000);

  assert.equal(codeOf(answers), 'done');
  assert.equal(server.commands('put-job').length, 2);
});

test('a call that is too large says so', () => {
  const server = leadingServer();
  server.refuse = (command) => (command.type === 'put-job' ? 'too-large' : null);

  const answers = server.submit(PUT);
  server.advance(100, ['n1']);

  const [answer] = answers;
  assert(answer?.type === 'done' && answer.result.type === 'refused');
  assert.equal(answer.result.code, 'too-large');
  assert.match(answer.result.message, /may have 512 KiB/);
});

test('the same call twice at once is one, and both are answered; another body is refused', () => {
  const server = leadingServer();
  server.isHolding = true;
  const first = server.submit(PUT, 'one');
  const second = server.submit(PUT, 'one');
  const other = server.submit({ ...PUT, job: makeJob({ owner: 'bob' }) }, 'one');

  server.release();
  server.advance(0);

  assert.deepEqual([codeOf(first), codeOf(second)], ['done', 'done']);
  const [refused] = other;
  assert.equal(
    refused?.type === 'done' && refused.result.type === 'refused' && refused.result.code,
    'request-id-reused',
  );
  assert.equal(server.commands('put-job').length, 1);
});

test('a stale completion is completed anew until it fits', () => {
  const server = leadingServer();
  server.submit({ ...PUT, job: makeJob({ schedule: '* * * * * *' }) });
  server.isHolding = true;
  server.advance(SECOND_MS, ['n1']);
  const answers = server.submit({ type: 'toggle-job', name: 'job' });
  assert.ok(server.held.length >= 1);

  server.release();
  server.advance(100, ['n1']);

  const [answer] = answers;
  assert.equal(answer?.type === 'done' && answer.result.type === 'job' && answer.result.job.job.disabled, true);
});

test('a follower hands calls to the leader, again when it hears nothing or the leader changes', () => {
  const server = follower();
  server.submit(PUT);
  assert.deepEqual(
    server.toServers.map((sent) => sent.server),
    ['s2'],
  );

  server.advance(1_100);
  assert.deepEqual(
    server.toServers.map((sent) => sent.server),
    ['s2', 's2'],
  );
  server.role({ role: 'follower', leader: 's3' });

  assert.equal(server.toServers.at(-1)?.server, 's3');
});

test('a leader answers for another server, which hears it by its own apply', () => {
  const server = leadingServer();
  server.forward(makeCall(PUT, 'far'));

  assert.notEqual(server.machine.uid('job'), undefined);
  assert.deepEqual(server.toServers, []);
});

test('who waits for a run hears of its end with all executions', () => {
  const server = leadingServer();
  server.submit(PUT);
  const [started] = server.submit(RUN, 'run');
  assert.ok(started?.type === 'done' && started.result.type === 'run');
  const run = started.result.run.id;
  const waiting = server.submit(RUN, 'run', {}, 50_000);
  assert.deepEqual(waiting, []);

  server.machine.nowMs = server.machine.clock.now();
  server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(`${run}-0-1`, 'succeeded')] });
  server.advance(1, ['n1']);

  for (const answers of [waiting, server.submit(RUN, 'run', {}, 50_000)]) {
    const [answer] = answers;
    assert.ok(answer?.type === 'done');
    assert.deepEqual(
      answer.finished?.executions.map(({ id, state }) => [id, state]),
      [[`${run}-0-1`, 'succeeded']],
    );
  }
});

test('who waits for a run of an ephemeral job hears of its end; of a deleted one, that nobody knows', () => {
  for (const kind of ['ephemeral', 'deleted'] as const) {
    const server = leadingServer();
    server.submit({ ...PUT, job: makeJob({ ephemeral: kind === 'ephemeral' }) });
    const [started] = server.submit(RUN, 'run');
    assert.ok(started?.type === 'done' && started.result.type === 'run');
    const run = started.result.run.id;
    const answers = server.submit(RUN, 'run', {}, 50_000);

    if (kind === 'deleted') server.submit({ type: 'delete-job', name: 'job' });
    else server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(`${run}-0-1`, 'succeeded')] });
    server.advance(1, ['n1']);

    const [answer] = answers;
    assert.ok(answer?.type === 'done');
    assert.equal(answer.finished?.run.state, kind === 'ephemeral' ? 'succeeded' : undefined);
  }
});

for (const changes of [{ ephemeral: true }, { keepRuns: 1 }]) {
  test(`who runs and waits in one call hears of the end of a run that is not kept: ${Object.keys(changes)}`, () => {
    const server = leadingServer();
    const [put] = server.submit({ ...PUT, job: makeJob(changes) });
    assert.ok(put?.type === 'done' && put.result.type === 'job');
    const answers = server.submit(RUN, undefined, {}, 50_000);
    assert.equal(answers.length, 0);
    const [run] = server.machine.openRuns(put.result.job.uid);
    const execution = `${run?.id}-0-1`;

    server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(execution, 'succeeded')] });
    server.advance(1, ['n1']);

    const [answer] = answers;
    assert.ok(answer?.type === 'done' && answer.result.type === 'run');
    assert.equal(answer.finished?.run.id, answer.result.run.id);
    assert.equal(answer.finished?.run.state, 'succeeded');
  });
}

test('who runs and waits at a follower is answered, though that learns of beginning and end at once', () => {
  const [ahead, behind] = [leadingServer(), new Server()];
  behind.role({ role: 'follower', leader: 's2' });
  behind.follow(ahead);
  ahead.proposed.length = 0;
  ahead.submit({ ...PUT, job: makeJob({ ephemeral: true }) });
  const answers = behind.submit(RUN, 'run', {}, 50_000);
  const call = forwarded(behind);
  assert.equal(call.awaitsEnd, true);

  ahead.forward(call);
  ahead.advance(0, ['n1']);
  const [execution = ''] = ahead.told('n1', 'execute').flatMap(({ items }) => items.map((item) => item.execution));
  ahead.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(execution, 'succeeded')] });
  ahead.advance(0);
  behind.follow(ahead);

  const [answer] = answers;
  assert.ok(answer?.type === 'done');
  assert.equal(answer.finished?.run.state, 'succeeded');
});

test("another server's call with the same request id and another body answers nobody here", () => {
  const server = new Server();
  server.role({ role: 'follower', leader: 's2' });
  const answers = server.submit(PUT, 'one');
  const { machine } = server;

  const theirs = machine.completed({ ...PUT, job: makeJob({ owner: 'bob' }) }, 'one');
  assert.ok(theirs.type === 'command');
  server.state.send({
    type: 'committed',
    entries: [{ index: 1, term: 1, kind: 'command', data: encodeCommand(theirs.command) }],
    commitIndex: 1,
  });
  server.settle();
  assert.deepEqual(answers, []);
  const ours = machine.completed(PUT, 'one');
  assert.ok(ours.type === 'result' && ours.result.type === 'refused');

  assert.equal(ours.result.code, 'request-id-reused');
});

test('so many calls wait on one server and no more', () => {
  const server = new Server();
  for (let number = 0; number < 10_000; number += 1) server.submit(PUT, `call-${number}`);

  assert.equal(codeOf(server.submit(PUT, 'one more')), 'overloaded');
  server.advance(5_100);
  server.lead();
  server.advance(100);
  assert.equal(codeOf(server.submit(PUT, 'another')), 'done');
});

test('a refusal is an entry: where the job was put meanwhile, the call is judged anew', () => {
  const server = leadingServer();
  server.isHolding = true;
  const put = server.submit(PUT);
  const answers = server.submit({ type: 'delete-job', name: 'job' });
  assert.equal(answers.length, 0);

  server.release();
  server.advance(SECOND_MS, ['n1']);

  assert.equal(codeOf(put), 'done');
  const [answer] = answers;
  assert.equal(answer?.type === 'done' && answer.result.type, 'job');
});

test("another server's call with the same request id and body answers here if it was done, not if it was refused", () => {
  for (const isThere of [true, false]) {
    const server = leadingServer();
    if (isThere) server.submit(PUT);
    server.isHolding = true;
    const theirs = makeCall({ type: 'delete-job', name: 'job' }, 'one', 'theirs');
    server.forward(theirs);
    const answers = server.submit(theirs.intent, 'one');

    server.release();
    server.settle();

    // Refused by an entry of its own, and at once.
    assert.equal(answers.length, 1);
    assert.equal(server.commands('refuse').length, isThere ? 0 : 2);
  }
});

test('an answer to an earlier call with the same request id is not taken for one to this call', () => {
  const server = follower();
  const refusal = { type: 'refused', code: 'not-found', message: 'there is no job' } as const;
  const refuse = (call: WriteCall): void => {
    const answer = { type: 'result', result: refusal, index: 0 } as const;
    const { scope, callId } = call.request;
    const message = { type: 'forward-answer', scope, callId, answer } as const;
    server.calls.send({ type: 'forwarded', from: 's2', message });
    server.settle();
  };
  const first = server.submit(DELETE, 'one');
  const call = forwarded(server);
  refuse(call);
  assert.equal(first.length, 1);

  const second = server.submit(DELETE, 'one');
  refuse(call);
  assert.equal(second.length, 0);
  refuse(forwarded(server));

  assert.equal(second.length, 1);
});

test('many changes of one job wait for their turn, and none is done that was said not to be', () => {
  const server = leadingServer();
  server.submit(PUT);
  server.isHolding = true;
  const answers = Array.from({ length: 600 }, (_, number) =>
    server.submit({ ...PUT, job: makeJob({ owner: `owner-${number}` }) }, `call-${number}`),
  );

  // One commit each 20 ms: most wait for longer than calls are handed on again, and some for longer than anybody waits.
  for (let step = 0; step < 600; step += 1) {
    server.advance(20, ['n1']);
    server.releaseSome(1);
  }
  server.release();
  server.advance(5_000, ['n1']);

  const done = new Set(server.commands('put-job').map(({ job }) => job.owner));
  const told = answers.map(codeOf);
  assert.deepEqual(
    told.filter((code, number) => code !== 'done' && code !== 'outcome-unknown' && done.has(`owner-${number}`)),
    [],
  );
  assert.equal(server.commands('put-job').length <= 601, true, 'each costs one entry');
});

function forwarded(server: Server): WriteCall {
  const message = server.toServers.at(-1)?.message;
  assert.ok(message?.type === 'forward');
  return message.call;
}

test('whoever waits for a run learns its end, also where it is trimmed in the same entry', () => {
  const server = leadingServer();
  server.submit({ type: 'put-job', job: makeJob({ keepRuns: 1 }), runOnCreate: false });
  server.advance(0);
  const waiting = ['a', 'b', 'c'].map((id) => server.submit(RUN, id, {}, 60_000));
  server.advance(0, ['n1']);
  const executions = server.told('n1', 'execute').flatMap(({ items }) => items.map((item) => item.execution));
  assert.equal(executions.length, 3);
  const runs = executions.map((execution) => execution.replace(/-0-1$/, ''));
  const asked = runs.map((run) => server.awaitRun(run, 60_000));

  const finishes = executions.map((execution) => makeFinish(execution, 'succeeded'));
  server.from({ type: 'finish', node: 'n1', boot: 1, finishes });
  server.advance(0);

  const states = waiting.map(([answer]) => answer?.type === 'done' && answer.finished?.run.state);
  assert.deepEqual(states, ['succeeded', 'succeeded', 'succeeded']);
  assert.deepEqual(
    asked.map(([answer]) => answer?.finished?.run.id),
    runs,
  );
});

test('a server that is about to stop tells those who wait for a run that it goes on', () => {
  const server = leadingServer();
  server.submit(PUT);
  server.advance(0);
  const waiting = server.submit(RUN, 'one', {}, 60_000);
  server.advance(100, ['n1']);
  assert.equal(waiting.length, 0);

  server.calls.send({ type: 'let-go' });
  server.settle();

  const [answer] = waiting;
  assert.ok(answer?.type === 'done' && answer.result.type === 'run');
  assert.equal(answer.finished, undefined);
});

test('a call that waits for its turn may still be done, whatever its copies are told: nobody says that it was not', () => {
  const server = new Server({ voters: ['s1', 's2', 's3'] });
  server.lead();
  server.hello('s2');
  server.advance(9_500);
  server.isHolding = true;
  const [, answers] = ['first', 'second'].map((owner) =>
    server.submit({ type: 'put-job', job: makeJob({ owner }), runOnCreate: false }),
  );

  // Soon this leader no longer knows what time it is, and the second call is sent to it again.
  server.advance(5_500);
  assert.deepEqual(answers, []);
  server.hello('s2');
  server.release();
  server.advance(100);

  assert.deepEqual(
    server.commands('put-job').map(({ job }) => job.owner),
    ['first', 'second'],
  );
  assert.equal(codeOf(answers ?? []), 'done');
});

test('clients that repeat an open call are bounded like all others, and make room again', () => {
  const server = new Server();
  for (let number = 0; number < 10_000; number += 1) server.submit(PUT, 'same');

  const refused = codeOf(server.submit(PUT, 'same'));
  server.advance(5 * SECOND_MS);
  const later = server.submit(PUT, 'same');

  assert.deepEqual([refused, later], ['overloaded', []]);
});

test('a follower answers a repeated request only after it has applied the original', () => {
  const leader = leadingServer();
  const [original] = leader.submit(PUT, 'one');
  assert.ok(original?.type === 'done' && original.result.type === 'job');
  const server = follower();
  const answers = server.submit(PUT, 'one');
  const { scope, callId } = forwarded(server).request;
  const answer = { type: 'result', result: original.result, index: original.index } as const;

  server.calls.send({ type: 'forwarded', from: 's2', message: { type: 'forward-answer', scope, callId, answer } });
  server.advance(100);
  assert.equal(codeOf(answers), undefined);
  server.follow(leader);

  assert.equal(codeOf(answers), 'done');
});

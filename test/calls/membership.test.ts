import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ActorRef } from '../../src/actors/actor.ts';
import { createCallsActor } from '../../src/calls/calls-actor.ts';
import type { CallsAnswer, CallsMessage } from '../../src/calls/calls-message.ts';
import type { ForwardMessage } from '../../src/calls/forwards.ts';
import type { MembershipAnswer, MembershipRequest } from '../../src/calls/membership-requests.ts';
import type { RaftAnswer, RaftRequest, RaftStatus } from '../../src/raft/model/raft-protocol.ts';
import type { Progress } from '../../src/scheduler/storage/state-actor.ts';
import { RecordingLog, setup } from '../actors/harness.ts';
import { Machine } from '../scheduler/machine.ts';
import { statusOf } from './membership-status.ts';

const REMOVE_C: MembershipRequest = { type: 'configure', change: { type: 'remove', node: 'c' } };

function progress(leader: string | null, isReady = true): Progress {
  return {
    type: 'progress',
    commitIndex: 0,
    appliedIndex: 0,
    storedIndex: 0,
    loggedMs: 0,
    role: 'follower',
    isReady,
    term: 3,
    leader,
    storageName: 'state',
  };
}

/** Starts the calls actor of server `a`, with a fake Raft actor whose responses are set through `raftState`. */
function setupActor(options: { readonly removeGoneAfterMs?: number } = {}) {
  const log = new RecordingLog();
  const harness = setup({ log });
  const raftRequests: RaftRequest[] = [];
  const sent: { readonly to: string; readonly message: ForwardMessage }[] = [];
  const answers: MembershipAnswer[] = [];
  const raftState = {
    status: statusOf(['a', 'b', 'c']) as RaftStatus,
    configured: { type: 'configured', index: 21, term: 3 } as RaftAnswer,
    transferred: { type: 'transferred', leader: 'b' } as RaftAnswer,
    /** Whether a `configure` request takes effect. It always acts as `REMOVE_C`. */
    takesEffect: true,
  };
  const raft: ActorRef<RaftRequest, RaftAnswer> = harness.system.spawn<RaftRequest, RaftAnswer>({
    name: 'raft',
    create: () => ({
      receive(message, reply) {
        raftRequests.push(message);
        if (message.type === 'status') reply(raftState.status);
        if (message.type === 'configure') {
          if (raftState.takesEffect) raftState.status = statusOf(['a', 'b']);
          reply(raftState.configured);
        }
        if (message.type === 'transfer') reply(raftState.transferred);
      },
    }),
  });
  const actor = harness.system.spawn<CallsMessage, CallsAnswer>({
    name: 'calls',
    create: createCallsActor({
      node: 'a',
      state: new Machine().state,
      scheduler: { address: 'test/scheduler', send: () => {}, ask: () => {} },
      raft,
      onAttended: () => {},
      toServer: (to, message) => sent.push({ to, message }),
      nameOf: (node) => node.toUpperCase(),
      removeGoneAfterMs: options.removeGoneAfterMs ?? 0,
    }),
  });
  const tell = (message: CallsMessage) => {
    actor.send(message);
    harness.settle();
  };
  const ask = (request: MembershipRequest) => {
    actor.ask({ type: 'membership', request }, 60_000, (outcome) => {
      if (outcome.type === 'answer') answers.push(outcome.answer as MembershipAnswer);
    });
    harness.settle();
  };
  return { ...harness, actor, log, raftRequests, sent, answers, raftState, tell, ask };
}

test('the leader validates a membership change, proposes it, and responds once it is committed', () => {
  const { tell, ask, raftRequests, answers, raftState, advance } = setupActor();
  tell(progress('a'));
  raftState.takesEffect = false;
  raftState.status = { ...raftState.status, isConfigurationCommitted: false };

  ask(REMOVE_C);
  advance(200);
  assert.equal(answers.length, 0);
  raftState.status = statusOf(['a', 'b']);
  advance(50);

  assert.deepEqual(
    raftRequests.filter(({ type }) => type === 'configure'),
    [{ type: 'configure', change: { type: 'remove', node: 'c' } }],
  );
  assert.deepEqual(answers, [{ type: 'done', status: raftState.status, leader: 'a' }]);
});

test('a membership change that is not committed in time fails with outcome-unknown', () => {
  const { tell, ask, answers, raftState, advance } = setupActor();
  tell(progress('a'));
  raftState.takesEffect = false;
  raftState.status = { ...raftState.status, isConfigurationCommitted: false };

  ask(REMOVE_C);
  advance(6_000);

  assert.equal(answers[0]?.type === 'failed' && answers[0].code, 'outcome-unknown');
});

test('a membership change that would lose quorum is rejected', () => {
  const { tell, ask, raftRequests, answers, raftState, advance } = setupActor();
  tell(progress('a'));
  raftState.status = statusOf(['a', 'b', 'c'], { node: 'b', isActive: false });

  ask(REMOVE_C);
  advance(300);

  assert.equal(answers[0]?.type === 'failed' && answers[0].code, 'conflict');
  assert(!raftRequests.some(({ type }) => type === 'configure'));
});

test('a membership change that was appended and then overwritten is not reported as successful', () => {
  const { tell, ask, answers, advance, raftState } = setupActor();
  tell(progress('a'));
  raftState.takesEffect = false;

  // The current configuration still has the server: another leader overwrote the change.
  ask(REMOVE_C);
  advance(6_000);

  assert.equal(answers[0]?.type === 'failed' && answers[0].code, 'outcome-unknown');
});

test('a leader that removes itself requests the cluster status from its successor', () => {
  const { tell, ask, answers, sent, raftState } = setupActor();
  tell(progress('a'));
  raftState.takesEffect = false;
  raftState.status = { ...statusOf(['b', 'c']), role: 'follower', leader: 'b' };

  ask({ type: 'configure', change: { type: 'remove', node: 'a' } });

  assert.deepEqual(answers, []);
  assert.deepEqual(
    sent.map(({ to, message }) => [to, message.type === 'membership-request' && message.request.type]),
    [['b', 'status']],
  );
});

test('a leader that removes itself and knows no successor polls the remaining servers until one is elected', () => {
  const { tell, ask, answers, sent, raftState, advance } = setupActor();
  tell(progress('a'));
  raftState.takesEffect = false;
  raftState.status = { ...statusOf(['b', 'c']), role: 'follower', leader: null };
  const respondWithLeader = (leader: string | null): void => {
    const { message } = sent.at(-1) ?? {};
    assert.ok(message?.type === 'membership-request');
    const answer = { type: 'done', status: { ...raftState.status, leader }, leader } as const;
    tell({ type: 'forwarded', from: 'b', message: { type: 'membership-answer', id: message.id, answer } });
  };

  ask({ type: 'configure', change: { type: 'remove', node: 'a' } });
  respondWithLeader(null);
  advance(100);
  respondWithLeader('c');

  assert.equal(sent.length, 2);
  assert.equal(answers[0]?.type === 'done' && answers[0].leader, 'c');
});

test('a request waiting for a leader is forwarded to the first leader that Raft reports', () => {
  const { actor, tell, ask, sent, raftState } = setupActor();
  tell(progress('a'));
  raftState.takesEffect = false;
  raftState.status = { ...statusOf(['b', 'c', 'd']), role: 'follower', leader: 'b' };

  // All three messages are queued before Raft responds.
  actor.send({ type: 'membership', request: { type: 'configure', change: { type: 'remove', node: 'a' } } });
  actor.send(progress(null));
  ask(REMOVE_C);
  tell(progress('b'));

  const requests = sent.map(({ to, message }) => [to, message.type === 'membership-request' && message.request]);
  assert.deepEqual(requests, [
    ['b', REMOVE_C],
    ['b', { type: 'status' }],
  ]);
});

test('without a leader, a status request returns the local view', () => {
  const { ask, answers, raftState } = setupActor();
  raftState.status = { ...raftState.status, role: 'follower', leader: null };

  ask({ type: 'status' });

  assert.deepEqual(answers, [{ type: 'done', status: raftState.status, leader: null }]);
});

test('a leadership transfer to an unreachable server is rejected, and one to the current leader is a no-op', () => {
  const { tell, ask, raftRequests, answers, raftState, advance } = setupActor();
  tell(progress('a'));
  raftState.status = statusOf(['a', 'b', 'c'], { node: 'b', isActive: false });

  ask({ type: 'transfer', to: 'b' });
  ask({ type: 'transfer', to: 'a' });
  advance(300);

  assert.match(answers[0]?.type === 'failed' ? answers[0].message : '', /^B is unreachable from the leader/);
  assert.equal(answers[1]?.type, 'done');
  assert(!raftRequests.some(({ type }) => type === 'transfer'));
});

test('a new leader gives its peers time to respond before treating them as unreachable', () => {
  const { tell, ask, raftRequests, answers, raftState, advance } = setupActor();
  tell(progress('a'));
  raftState.status = statusOf(['a', 'b', 'c'], { node: 'b', isActive: false });

  ask(REMOVE_C);
  advance(100);
  assert(!raftRequests.some(({ type }) => type === 'configure'));
  raftState.status = statusOf(['a', 'b', 'c']);
  advance(50);

  assert.deepEqual(
    answers.map(({ type }) => type),
    ['done'],
  );
});

test("when Raft rejects a membership change, the caller receives Raft's error code and message", () => {
  const { tell, ask, answers, raftState } = setupActor();
  tell(progress('a'));
  raftState.configured = { type: 'configure-refused', code: 'conflict', leader: 'a', message: 'a change is under way' };

  ask(REMOVE_C);

  assert.deepEqual(answers, [{ type: 'failed', code: 'conflict', message: 'a change is under way' }]);
});

test('a follower forwards a membership request to the leader and relays the response', () => {
  const { tell, ask, sent, answers, raftState } = setupActor();
  tell(progress('b'));

  ask({ type: 'status' });
  const [{ to, message } = { to: '', message: undefined }] = sent;
  assert(message?.type === 'membership-request');
  const answer = { type: 'done', status: raftState.status, leader: 'b' } as const;
  tell({ type: 'forwarded', from: 'b', message: { type: 'membership-answer', id: message.id, answer } });

  assert.equal(to, 'b');
  assert.deepEqual(answers, [answer]);
});

test('the leader executes a forwarded membership request, and a non-leader responds with no-leader', () => {
  const { tell, sent } = setupActor();
  const message = { type: 'membership-request', id: 7, request: REMOVE_C } as const;

  tell({ type: 'forwarded', from: 'b', message });
  tell(progress('a'));
  tell({ type: 'forwarded', from: 'b', message: { ...message, id: 8 } });

  const received = sent.map(({ to, message: body }) => {
    assert(body.type === 'membership-answer');
    return [to, body.id, body.answer.type === 'failed' ? body.answer.code : 'done'];
  });
  assert.deepEqual(received, [
    ['b', 7, 'no-leader'],
    ['b', 8, 'done'],
  ]);
});

test('a membership request waits for a leader until its timeout', () => {
  const { tell, ask, answers, advance } = setupActor();

  ask(REMOVE_C);
  advance(4_400);
  assert.equal(answers.length, 0);
  tell(progress('a'));
  assert.equal(answers[0]?.type, 'done');

  tell(progress(null));
  ask(REMOVE_C);
  advance(5_100);
  assert.equal(answers[1]?.type === 'failed' && answers[1].code, 'no-leader');
});

test('if the leader does not respond, a change fails with outcome-unknown and a status request returns the local view', () => {
  const { tell, ask, answers, advance } = setupActor();
  tell(progress('b'));

  ask(REMOVE_C);
  ask({ type: 'status' });
  advance(10_100);

  const codes = answers.map((answer) => (answer.type === 'failed' ? answer.code : answer.type));
  assert.deepEqual(codes, ['outcome-unknown', 'done']);
});

test('a leadership transfer fails with a reason unless the requested server takes over', () => {
  const { tell, ask, answers, raftRequests, raftState } = setupActor();
  tell(progress('a'));

  ask({ type: 'transfer', to: 'b' });
  raftState.transferred = { type: 'transferred', leader: 'c' };
  ask({ type: 'transfer', to: 'b' });
  raftState.transferred = { type: 'transferred', leader: null };
  ask({ type: 'transfer', to: null });

  assert.deepEqual(
    raftRequests.filter(({ type }) => type === 'transfer'),
    [{ type: 'transfer', to: 'b' }, { type: 'transfer', to: 'b' }, { type: 'transfer' }],
  );
  assert.equal(answers[0]?.type, 'done');
  assert.match(answers[1]?.type === 'failed' ? answers[1].message : '', /^C became the leader/);
  assert.match(answers[2]?.type === 'failed' ? answers[2].message : '', /no other server took over/);
});

test('the leader removes a server that is unreachable for longer than the configured time, and logs it', () => {
  const { tell, raftRequests, raftState, advance, log, metrics } = setupActor({ removeGoneAfterMs: 30_000 });
  raftState.status = statusOf(['a', 'b', 'c', 'd'], { node: 'd', isActive: false });
  tell(progress('a'));

  advance(29_000);
  assert(!raftRequests.some(({ type }) => type === 'configure'));
  advance(3_000);

  assert.deepEqual(
    raftRequests.find(({ type }) => type === 'configure'),
    { type: 'configure', change: { type: 'remove', node: 'd' } },
  );
  assert.match(log.lines[0]?.message ?? '', /removed an unreachable server/);
  assert((metrics.values.get('carillon_servers_removed_total{}') ?? 0) >= 1);
});

test('automatic removal of unreachable servers keeps a voter that the cluster needs and logs why, and does nothing when disabled', () => {
  const enabled = setupActor({ removeGoneAfterMs: 30_000 });
  enabled.raftState.status = statusOf(['a', 'b', 'c'], { node: 'c', isActive: false });
  enabled.tell(progress('a'));
  enabled.advance(60_000);
  const disabled = setupActor();
  disabled.tell(progress('a'));
  disabled.advance(60_000);

  assert(!enabled.raftRequests.some(({ type }) => type === 'configure'));
  assert.match(enabled.log.lines[0]?.message ?? '', /server C is unreachable but was not removed: only 2 voters/);
  assert.deepEqual(disabled.raftRequests, []);
});

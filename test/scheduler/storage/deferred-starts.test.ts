import assert from 'node:assert/strict';
import test from 'node:test';
import { type Command, encodeCommand } from '../../../src/scheduler/state/model/command.ts';
import { DeferredStarts } from '../../../src/scheduler/storage/deferred-starts.ts';
import { SECOND_MS } from '../machine.ts';
import { leadingServer, put, Server } from '../server.ts';

const leader = leadingServer(100);
for (let number = 0; number < 30; number += 1) put(leader, { name: `job-${number}`, schedule: '12 * * * * *' });
leader.advance(9 * SECOND_MS, ['n1']);
const setUp = leader.proposed.splice(0);
leader.advance(2 * SECOND_MS, ['n1']);
const burst = leader.proposed.splice(0);
put(leader, { name: 'other' });

function newFollower(): Server {
  const follower = new Server();
  follower.role({ leader: 's2' });
  commit(follower, setUp);
  follower.advance(2 * SECOND_MS);
  return follower;
}

function commit(follower: Server, proposed: Command[]): void {
  follower.follow({ proposed, term: leader.term });
}

function startedRuns({ events }: Server): number {
  return events.filter(({ type }) => type === 'assigned').length;
}

/** These last until the test answers them. */
const WAITS: Record<string, (follower: Server) => unknown> = {
  'a write': (follower) => follower.submit({ type: 'run-job', name: 'job-0' }),
  'a linearizable read': (follower) => {
    follower.holdsReads = true;
    follower.state.ask({ type: 'await-stored', isLinearizable: true }, 60_000, () => {});
  },
  'an election': (follower) => follower.role({ leader: null }),
};

const ENDS: typeof WAITS = {
  ...WAITS,
  'no more arrive': (follower) => follower.advance(1),
  'another kind of entry': (follower) => commit(follower, leader.proposed),
  'a local read': (follower) => follower.state.ask({ type: 'await-stored' }, 60_000, () => {}),
};

for (const [cause, end] of Object.entries(ENDS))
  test(`a follower defers the entries of a burst until ${cause}`, () => {
    const follower = newFollower();
    commit(follower, burst);
    follower.advance(249);
    assert.equal(startedRuns(follower), 0);

    end(follower);
    follower.settle();

    assert.equal(startedRuns(follower), 30);
  });

for (const [cause, wait] of Object.entries(WAITS))
  test(`a follower defers nothing during ${cause}`, () => {
    const follower = newFollower();
    wait(follower);
    follower.settle();

    commit(follower, burst);

    assert.equal(startedRuns(follower), 30);
  });

for (const type of ['await-stored', 'read-job'] as const)
  test(`a follower defers nothing while ${type} waits for its read index`, () => {
    const follower = newFollower();
    follower.holdsReads = true;
    follower.state.ask({ type, name: 'job-0', isLinearizable: true }, 60_000, () => {});
    follower.settle();
    follower.readReplies[0]?.({ type: 'read', index: setUp.length + burst.length, leader: 's2' });
    follower.settle();

    commit(follower, burst);

    assert.equal(startedRuns(follower), 30);
  });

test('a burst that continues is deferred for at most 1.5 s', () => {
  const follower = newFollower();
  for (let entry = 0; entry < 7; entry += 1) {
    commit(follower, burst);
    follower.advance(214);
  }
  assert.equal(startedRuns(follower), 0);

  follower.advance(2);

  assert.equal(startedRuns(follower), 30);
});

test('neither a single fire nor more than a new leader can apply quickly is deferred', () => {
  const fire = burst[0] as Extract<Command, { type: 'fire' }>;
  const defers = (jobs: number) => {
    const data = encodeCommand({ ...fire, items: Array(jobs).fill(fire.items[0]) });
    return new DeferredStarts(() => ({ cancel() {} })).defer([{ index: 1, term: 1, kind: 'command', data }]);
  };

  assert.deepEqual([1, 4, 1_000, 2_500].map(defers), [false, true, true, false]);
});

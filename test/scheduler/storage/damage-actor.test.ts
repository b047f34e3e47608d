import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ActorRef } from '../../../src/actors/actor.ts';
import type { RaftAnswer, RaftRequest } from '../../../src/raft/model/raft-protocol.ts';
import {
  createDamageActor,
  type DamageMessage,
  type LocalCondition,
} from '../../../src/scheduler/storage/damage-actor.ts';
import type { DamageRecord } from '../../../src/store/damage-records.ts';
import { RecordingLog, setup } from '../../actors/harness.ts';
import { pick, testRandom } from '../../helpers/seed.ts';

const INTACT = {
  storage: 'state',
  isCaughtUp: true,
  needsSnapshot: false,
  isLogWounded: false,
  isLogComplete: false,
};
const REBUILDING: DamageRecord = { part: 'state', cause: 'a bad row', foundMs: 0, isHealed: false };

/** The damage actors of a cluster. Frames stay in `inFlight` until they are delivered. */
function setupServers(names: readonly string[], initial: Partial<LocalCondition> = {}) {
  const log = new RecordingLog();
  const servers = new Map<string, ReturnType<typeof setup> & { readonly actor: ActorRef<DamageMessage> }>();
  const inFlight: (() => void)[] = [];
  const transfers: RaftRequest[] = [];
  const saved: DamageRecord[] = [];
  const send = (name: string, message: DamageMessage): void => {
    servers.get(name)?.actor.send(message);
    servers.get(name)?.settle();
  };
  const start = (node: string, condition = initial, records: readonly DamageRecord[] = []): void => {
    const harness = setup({ log });
    const raft = harness.system.spawn<RaftRequest, RaftAnswer>({
      name: 'raft',
      create: () => ({
        receive(request, reply) {
          transfers.push(request);
          reply({ type: 'transferred', leader: null });
        },
      }),
    });
    const create = createDamageActor({
      node,
      records,
      condition: () => ({ ...INTACT, otherVoters: names.filter((name) => name !== node), ...condition }),
      save(record, done) {
        saved.push(record);
        done();
      },
      raft: () => raft,
      toServer: (to, frame) => inFlight.push(() => send(to, { ...frame, from: node })),
      nameOf: (name) => name,
    });
    servers.set(node, { ...harness, actor: harness.system.spawn<DamageMessage>({ name: 'damage', create }) });
  };
  for (const name of names) start(name);
  return {
    ...{ log, servers, inFlight, transfers, saved, start },
    damage: (name: string) => send(name, { type: 'damaged', cause: 'a bad row', foundBy: 'scrub' }),
    /** Lets time pass, and returns the servers that have stopped to rebuild. */
    run(seconds = 3): readonly string[] {
      for (let second = 0; second < seconds; second += 1) {
        while (inFlight.length > 0) inFlight.shift()?.();
        for (const server of servers.values()) server.advance(1_000);
      }
      return names.filter((name) => servers.get(name)?.processStops.length);
    },
  };
}

test('the second of two damaged servers rebuilds only after the first has finished', () => {
  const { damage, run, start, saved } = setupServers(['a', 'b', 'c']);
  const rebuilding = { isCaughtUp: false };

  damage('b');
  damage('a');
  assert.deepEqual(run(), ['a']);
  start('a', rebuilding, [REBUILDING]);
  assert.deepEqual([run(), saved.some(({ isHealed }) => isHealed)], [[], false]);
  rebuilding.isCaughtUp = true;

  assert.deepEqual([run(), saved.at(-1)?.isHealed], [['b'], true]);
});

test('exactly one server stops, in whatever order alarms and frames arrive', () => {
  const random = testRandom();
  for (let round = 0; round < 100; round += 1) {
    const { damage, run, inFlight } = setupServers(['a', 'b', 'c'], { isLogComplete: true });

    inFlight.push(...['a', 'b', 'c'].map((name) => () => damage(name)));
    while (inFlight.length > 0) inFlight.splice(pick(random, [...inFlight.keys()]), 1)[0]?.();

    assert.equal(run().length, 1);
  }
});

test('after an alarm on all servers, none gives up its state, and the log names the remedy', () => {
  const { damage, run, log } = setupServers(['a', 'b', 'c']);

  for (const name of ['a', 'b', 'c']) damage(name);

  assert.deepEqual(run(), []);
  assert.match(log.lines.map(({ message }) => message).join(), /no server has an intact copy: .*carillon restore/);
});

test('while another server is down, a damaged one keeps its vote and gives up only leadership', () => {
  const { damage, run, servers, transfers, log } = setupServers(['a', 'b', 'c']);
  servers.delete('b');

  damage('a');

  assert.deepEqual([run(), transfers.at(-1)], [[], { type: 'transfer', to: 'c' }]);
  assert.match(log.lines.at(-1)?.message ?? '', /waits for b to be reachable/);
});

test('a single server stops only if its log can rebuild the state', () => {
  const stops = [{}, { isLogComplete: true }].map((condition) => {
    const { damage, run } = setupServers(['a'], condition);
    damage('a');
    return run().length;
  });

  assert.deepEqual(stops, [0, 1]);
});

test('a server whose new state is damaged too waits an hour before it rebuilds again', () => {
  const { damage, run, start } = setupServers(['a']);
  start('a', { isLogComplete: true }, [REBUILDING]);
  run();

  damage('a');

  assert.deepEqual([run(3_590), run(20)], [[], ['a']]);
});

test('a damaged server waits for one that needs a snapshot only if a third can supply it', () => {
  const outcomeOf = (names: readonly string[], isLogComplete: boolean): string => {
    const { damage, run, start, log } = setupServers(names, { isLogComplete });
    start('a', { isCaughtUp: false, needsSnapshot: true }, [REBUILDING]);
    damage('b');
    return run().length > 0 ? 'rebuilds' : (log.lines.at(-1)?.message ?? '');
  };

  assert.match(outcomeOf(['a', 'b'], false), /no server has an intact copy/);
  assert.equal(outcomeOf(['a', 'b'], true), 'rebuilds');
  assert.match(outcomeOf(['a', 'b', 'c'], true), /waits for a /);
});

test('servers that all found damage at startup log the remedy when no snapshot arrives', () => {
  const { run, start, log } = setupServers(['a', 'b', 'c']);

  for (const name of ['a', 'b', 'c']) start(name, { isCaughtUp: false, needsSnapshot: true }, [REBUILDING]);

  assert.deepEqual([run(10), log.lines.length], [[], 0]);
  assert.deepEqual(run(30), []);
  assert.match(log.lines.at(-1)?.message ?? '', /none has an intact copy: .*carillon restore/);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { silentLog } from '../../../src/base/telemetry.ts';
import type { Rule } from '../../../src/messages/routing.ts';
import { QuorumWatch } from '../../../src/monitoring/problems/quorum-watch.ts';
import { ROUND_MS, startWatches } from '../../../src/monitoring/problems/start-watches.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';

class World {
  readonly clock = new VirtualClock(0);
  readonly files = new Map<string, Uint8Array>();
  sinceMs: number | undefined;
  hasLeader = false;
  isReceiverDown = false;
  readonly #watches = new Map<string, QuorumWatch>();
  readonly #sent: string[] = [];

  start(node: string): this {
    const watch = new QuorumWatch({
      self: { node, name: node },
      checks: async () => [{ name: 'leader', isOk: this.hasLeader, detail: 'no leader is known' }],
      members: async () => ['s1', 's2', 's3', 's4', 's5', 's6', 's7'],
      survey: async () =>
        new Map(
          [...this.#watches].map(([id, { standing }]) => [
            id,
            { report: { quorum: standing }, aheadMs: 0, errorMs: 0 },
          ]),
        ),
      openIncidents: async () => new Map([['ops', 1]]),
      sender: {
        send: async ({ cluster }, only, open) => {
          assert.equal(open?.get('ops'), cluster?.happening === 'cluster-recovered' ? 1 : undefined);
          this.sinceMs = cluster?.problem.sinceMs;
          this.#sent.push(`${node} ${cluster?.happening} to ${only ?? 'all'}`);
          return this.isReceiverDown ? [{ receiver: 'ops', error: 'is down' }] : [];
        },
      },
      disk: {
        readFile: async () => this.files.get(node),
        replaceFile: async (_name, bytes) => void this.files.set(node, bytes),
      },
      clock: this.clock,
      log: silentLog,
    });
    this.#watches.set(node, watch);
    return this;
  }

  async pass(seconds: number, step: 'round' | 'roundWithoutSubscriber' = 'round'): Promise<readonly string[]> {
    for (let ms = 0; ms < seconds * 1_000; ms += ROUND_MS) {
      this.clock.advance(ROUND_MS);
      await Promise.all([...this.#watches.values()].map((watch) => watch[step]()));
    }
    return this.#sent.splice(0);
  }
}

test('one survivor reports a lost quorum and its return, although it restarts and another server comes back', async () => {
  const world = new World().start('s3').start('s2');

  assert.deepEqual([await world.pass(60), await world.pass(10)], [[], ['s2 cluster-problem to all']]);
  assert.deepEqual(await world.start('s2').start('s1').pass(300), []);
  world.hasLeader = true;

  assert.deepEqual(await world.pass(300), ['s2 cluster-recovered to all']);
  assert.deepEqual(await world.start('s2').pass(300), []);
});

test('a lost quorum is retried for the receivers that lack it, and a damaged file does not stop it', async () => {
  const world = new World();
  world.files.set('s1', Buffer.from('{"news":'));
  world.start('s1').isReceiverDown = true;
  await world.pass(70);

  world.isReceiverDown = false;

  assert.deepEqual(await world.pass(300), ['s1 cluster-problem to ops']);
});

test('an outage that is over is not announced late, and its recovery has the time at which it was first seen', async () => {
  const world = new World().start('s1');
  world.isReceiverDown = true;
  await world.pass(120);

  Object.assign(world, { isReceiverDown: false, hasLeader: true });

  assert.deepEqual([await world.pass(300), world.sinceMs], [['s1 cluster-recovered to all'], ROUND_MS]);
});

test('no recovery is sent after a time without subscribers', async () => {
  const world = new World().start('s1');
  await world.pass(70);

  world.hasLeader = true;
  await world.pass(10, 'roundWithoutSubscriber');

  assert.deepEqual(await world.start('s1').pass(300), []);
});

test('nothing is checked until a rule asks', async () => {
  const clock = new VirtualClock(0);
  const rules: Rule[] = [{ labels: {}, on: null, to: ['ops'] }];
  const calls: string[] = [];
  const stop = startWatches({
    watches: [{ round: async () => void calls.push('round'), roundWithoutSubscriber: async () => {} }],
    loadReceivers: async () => {},
    rules: () => ({ rules, receivers: new Map(), ownersOn: [] }),
    clock,
    log: silentLog,
  });

  for (let round = 0; round < 5; round += 1) {
    if (round === 2) rules.push({ labels: {}, on: ['cluster-problem'], to: ['ops'] });
    if (round === 4) stop();
    clock.advance(ROUND_MS * 1.1);
    await turn();
  }

  assert.deepEqual(calls, ['round', 'round']);
});

import assert from 'node:assert/strict';
import { test } from '../helpers/slow.ts';
import { type Node, World, type WorldOptions } from './world.ts';

const LARGE = 'x'.repeat(100_000);

/** Each server sends its frames in order over one link of limited bandwidth. */
class LinkedWorld extends World {
  link = { bytesPerMs: Number.POSITIVE_INFINITY, delayMs: 0 };
  readonly #freeAtMs = new Map<string, number>();

  override transmit(from: string, to: string, channel: 'raft' | 'bulk', body: Uint8Array): void {
    const nowMs = this.clock.monotonic();
    const sentMs = Math.max(nowMs, this.#freeAtMs.get(from) ?? 0) + body.length / this.link.bytesPerMs;
    this.#freeAtMs.set(from, sentMs);
    this.clock.after(sentMs - nowMs + this.link.delayMs, () => {
      if (this.nodes.some(({ name, isUp }) => name === from && isUp)) super.transmit(from, to, channel, body);
    });
  }
}

test('while a follower catches up over a 100 Mbit link, commits take at most 100 ms and the link stays busy', {
  slow: true,
}, async () => {
  const { world, leader, behind } = await withBacklog(120);
  world.link = { bytesPerMs: 12_500, delayMs: 10 };

  await behind.start();
  const latencies: number[] = [];
  const startMs = world.clock.monotonic();
  while (behind.state.commands.length < 120) latencies.push(commitMs(world, leader));

  assert(Math.max(...latencies) <= 100, `commits took ${latencies.join(', ')} ms`);
  assert(world.clock.monotonic() - startMs < 1_500, '12 MB need 960 ms');
});

test('a distant follower catches up although more than its window is written in each round trip', {
  slow: true,
}, async () => {
  const { world, leader, behind } = await withBacklog(20);
  world.link = { bytesPerMs: 125_000, delayMs: 50 };

  await behind.start();
  for (let step = 0; step < 200; step += 1) {
    leader.propose(LARGE);
    world.advance(10);
  }

  const missing = leader.state.commands.length - behind.state.commands.length;
  assert(missing <= 10, `${missing} entries are missing, more than those of one round trip`);
});

test('a follower that the quorum depends on catches up with the full window', { slow: true }, async () => {
  const { world, leader, behind, other } = await withBacklog(200);
  world.link = { bytesPerMs: 125_000, delayMs: 100 };

  await behind.start();
  world.advance(400);
  other.crash();

  const elapsedMs = commitMs(world, leader);
  assert(elapsedMs < 3_000, `took ${elapsedMs} ms; the small window needs about 6 s`);
});

for (const [source, options, count, text] of [
  ['the log', {}, 150, LARGE],
  ['a snapshot', { actor: { keepEntries: 2, logBytesMax: 1 } }, 40, 'x'.repeat(40)],
] as const) {
  test(`a follower reports that it lags until it has caught up from ${source}`, { slow: true }, async () => {
    const { world, behind, other } = await withBacklog(count, text, options);
    world.link = { bytesPerMs: 125_000, delayMs: 100 };

    await behind.start();
    world.advance(2_500);
    const early = behind.role?.isLagging;
    world.advance(1_500);
    const later = [behind.role?.isLagging, other.role?.isLagging];
    world.advanceUntil(() => behind.role?.isLagging === undefined, 'it no longer lags');

    assert.deepEqual([early, later], [undefined, [true, undefined]]);
    assert.equal(behind.state.commands.length, count);
    assert.equal(behind.installs, source === 'the log' ? 0 : 1);
  });
}

test('a server without a leader does not report lag, since there may be no better server', async () => {
  const { world, leader, behind, other } = await withBacklog(1);
  behind.holdsApplied = true;
  await behind.start();
  world.advanceUntil(() => behind.role?.isLagging === true, 'it lags');

  leader.crash();
  other.crash();
  world.advance(2_000);

  assert.equal(behind.role?.isLagging, undefined);
});

/** Three servers, of which `behind` is down and has missed `count` entries. */
async function withBacklog(count: number, text = LARGE, options: Partial<WorldOptions> = {}) {
  const world = await new LinkedWorld({ voters: 3, hintDelayMsMax: 4, ...options }).start();
  const leader = world.electLeader();
  const [behind, other] = world.nodes.filter((node) => node !== leader) as [Node, Node];
  behind.crash();
  for (let entry = 0; entry < count; entry += 1) commitMs(world, leader, text);
  return { world, leader, behind, other };
}

function commitMs(world: World, leader: Node, text = 'small'): number {
  const [startMs, count] = [world.clock.monotonic(), leader.state.commands.length];
  leader.propose(text);
  world.advanceUntil(() => leader.state.commands.length > count, 'the entry is committed');
  return world.clock.monotonic() - startMs;
}

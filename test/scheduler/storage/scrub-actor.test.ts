import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MetaRow } from '../../../src/scheduler/state/model/rows.ts';
import { createScrubActor, type ScrubMessage } from '../../../src/scheduler/storage/scrub-actor.ts';
import type { Shortage } from '../../../src/store/disk-space.ts';
import { setup } from '../../actors/harness.ts';
import { CHECKED_LEVEL, CheckedState } from './checked-state.ts';

const START_MS = 5_000;
const HOUR_MS = 3_600_000;

function setupScrub(featureLevel = CHECKED_LEVEL) {
  const { system, clock, settle, metrics } = setup();
  const server = new CheckedState({ rows: 1_000, featureLevel, clock });
  const current = { server };
  const diskSpace = { shortage: null as Shortage | null, poll: () => null };
  system.spawn<ScrubMessage>({
    name: 'scrub',
    create: createScrubActor({
      storage: () => current.server.storage,
      meta: () => current.server.state.meta,
      diskSpace,
    }),
  });
  const advance = (ms: number): void => {
    clock.advance(ms);
    settle();
  };
  const count = (outcome: string): number => metrics.values.get(`carillon_state_scrubs_total{${outcome}}`) ?? 0;
  return {
    server,
    current,
    diskSpace,
    advance,
    count,
    /** Lets a due scrub start and finish, and returns the number of steps that it took. */
    scrub(onStep = (_step: number): void => {}): number {
      const before = count('intact') + count('damaged');
      advance(START_MS);
      let step = 0;
      for (; step < 1_000 && count('intact') + count('damaged') === before; step += 1) {
        onStep(step);
        advance(2);
      }
      assert.equal(system.isHalted, false);
      return step;
    },
  };
}

test('a scrub runs after the start and then daily, and concurrent writes raise no alarm', () => {
  const { server, scrub, advance, count } = setupScrub();

  const steps = scrub((step) => {
    for (const number of [0, 999]) server.put(number, `step ${step}`);
    server.flush();
  });
  advance(23 * HOUR_MS);
  scrub();
  assert.deepEqual([steps > 3, count('intact')], [true, 1]);
  advance(HOUR_MS);
  scrub();

  assert.deepEqual([count('intact'), server.reports], [2, []]);
});

for (const [title, featureLevel, damage] of [
  ['an altered row', CHECKED_LEVEL, (server: CheckedState) => server.flip('finished/900')],
  ['an altered row without a checksum', CHECKED_LEVEL - 1, (server: CheckedState) => server.flip('finished/900')],
  ['a lost row', CHECKED_LEVEL, (server: CheckedState) => server.overwrite('finished/900', undefined)],
] as const)
  test(`a scrub reports ${title}, and leaves it as it is`, () => {
    const { server, scrub, count } = setupScrub(featureLevel);
    damage(server);
    server.flush(CHECKED_LEVEL);
    const stored = server.raw.get('finished/900');

    scrub();

    assert.deepEqual([count('intact'), count('damaged'), server.reports[0]?.foundBy], [0, 1, 'scrub']);
    assert.deepEqual(server.raw.get('finished/900'), stored);
  });

test('a difference that a second pass does not confirm is not reported', () => {
  const { server, scrub, count } = setupScrub(CHECKED_LEVEL - 1);
  server.flip('finished/0');

  scrub((step) => step === 1 && server.flip('finished/0'));

  assert.deepEqual([count('intact'), server.reports], [1, []]);
});

test('plain rows get checksums once the storage writes them', () => {
  const { server, scrub } = setupScrub(CHECKED_LEVEL - 1);
  scrub();

  server.flush(CHECKED_LEVEL);
  scrub();

  server.flip('finished/900');
  assert.throws(() => server.storage.get('finished/900'), /does not match its checksum/);
});

test('a scrub starts again when a snapshot replaces the state', () => {
  const { server, current, scrub, advance, count } = setupScrub();
  server.flip('finished/900');
  advance(START_MS);

  current.server = new CheckedState({ clock: server.clock });
  void server.storage.close();
  advance(100);
  scrub();

  assert.deepEqual([count('intact'), count('damaged'), server.reports], [1, 0, []]);
});

test('a scrub waits while the disk is low', () => {
  const { server, scrub, advance, count } = setupScrub();
  const { meta } = server.state;
  advance(START_MS);

  server.state.meta = { ...meta, shortage: {} as NonNullable<MetaRow['shortage']> };
  scrub();
  assert.equal(count('intact'), 0);
  server.state.meta = meta;
  scrub();

  assert.equal(count('intact'), 1);
});

test('a busy server scrubs more slowly', () => {
  const [quiet, busy] = [setupScrub(), setupScrub()];
  busy.server.state.setMeta('appliedIndex', 1_000);

  assert.ok(busy.scrub() > 5 * quiet.scrub());
});

test("a scrub waits while only this server's disk is low", () => {
  const { diskSpace, scrub, advance, count } = setupScrub();
  advance(START_MS);

  diskSpace.shortage = { freeBytes: 1, isScarce: false };
  scrub();
  assert.equal(count('intact'), 0);
  diskSpace.shortage = null;
  scrub();

  assert.equal(count('intact'), 1);
});

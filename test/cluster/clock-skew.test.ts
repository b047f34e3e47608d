import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLog } from '../../src/base/telemetry.ts';
import { watchClockSkew } from '../../src/cluster/discovery/clock-skew.ts';
import type { Peer } from '../../src/cluster/discovery/peers.ts';
import { VirtualClock } from '../base/virtual-clock.ts';

const HOUR_MS = 3_600_000;

/** What a node says within half a minute, whose clock is right, beside servers whose clocks are ahead by so much. */
function linesBeside(aheadMs: Readonly<Record<string, number>>, heardSinceMs = 0): readonly string[] {
  const clock = new VirtualClock();
  const lines: string[] = [];
  const servers = () => {
    const heardMs = clock.monotonic();
    if (heardMs < heardSinceMs) return [];
    return Object.entries(aheadMs).map(
      ([name, ms]) => ({ heardMs, here: { name, wallMs: clock.now() + ms } }) as unknown as Peer,
    );
  };
  const end = watchClockSkew({ servers, clock, log: { ...silentLog, warn: (line) => void lines.push(line) } });
  clock.advance(30_000);
  end();
  return lines;
}

test('a machine whose clock differs from those of most servers says so, and in which direction', () => {
  assert.deepEqual(linesBeside({ s1: HOUR_MS, s2: HOUR_MS }), [
    'the clock of this machine is 3600 s behind that of s1 and s2: check the time service of this machine',
  ]);
  assert.match(linesBeside({ s1: -60_000, s2: -60_000, s3: 0 }).join(), /is 60 s ahead of that of s1 and s2/);
});

test('a machine that agrees with half of the servers says nothing', () => {
  assert.deepEqual(linesBeside({ s1: HOUR_MS, s2: 0 }), []);
  assert.deepEqual(linesBeside({ s1: 9_000, s2: -9_000 }), []);
  assert.deepEqual(linesBeside({}), []);
});

test('of two clocks nobody knows which is wrong', () => {
  assert.match(linesBeside({ s2: HOUR_MS }).join(), /behind that of s2: one of the two is wrong$/);
});

test('a difference that has just shown may come from words that were read late', () => {
  assert.deepEqual(linesBeside({ s1: -HOUR_MS }, 21_000), []);
});

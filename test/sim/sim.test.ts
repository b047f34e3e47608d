import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';
import { bySize } from '../helpers/size.ts';
import { test } from '../helpers/slow.ts';
import { flagsOf, optionsOf, REPLAY_FLAGS, type ReplayOptions, replayCommand } from './replay.ts';
import { EVENTS_DEFAULT, type SimulationReport, simulate } from './simulate.ts';

const REPLAYED_SEED = 1_002;
const SEEDS = Array.from({ length: bySize({ quick: 1, all: 4, long: 60 }) }, (_, index) => REPLAYED_SEED + index);
const optionsFor = (seed: number): ReplayOptions => ({
  events: bySize({ quick: 1_000, all: 4_000, long: EVENTS_DEFAULT }),
  hasBasicJobs: false,
  hasDisasters: seed % 2 === 1,
});
const reports = new Map<number, SimulationReport>();

test('simulated clusters keep their invariants under faults', async () => {
  for (const seed of SEEDS) {
    const report = await reportOf(seed);
    const { failure } = report;
    const replay = replayCommand(seed, optionsFor(seed));
    assert.equal(failure, null, `seed ${seed}: ${failure?.message}\n${failure?.lastLines}\nreplay: ${replay}`);
  }

  const digests = new Set([...reports.values()].map(({ digest }) => digest));
  assert.equal(digests.size, SEEDS.length, 'each seed has its own trace');
});

test('the replay command reproduces the trace of a simulation from its seed in another process', {
  slow: true,
}, async () => {
  const { digest } = await reportOf(REPLAYED_SEED);
  const main = fileURLToPath(new URL('main.js', import.meta.url));
  const flags = replayCommand(REPLAYED_SEED, optionsFor(REPLAYED_SEED)).replace('npm run sim -- ', '').split(' ');

  const { stderr } = await promisify(execFile)(process.execPath, [main, ...flags]);

  assert.equal(/trace (\w+);/.exec(stderr)?.[1], digest);
});

test('every combination of simulation options round-trips through the flags of the replay command', () => {
  for (const hasBasicJobs of [false, true]) {
    for (const hasDisasters of [false, true]) {
      const options = { events: 123, hasBasicJobs, hasDisasters };

      const { values } = parseArgs({ args: flagsOf(options), options: REPLAY_FLAGS });

      assert.deepEqual(optionsOf(values), options);
    }
  }
});

async function reportOf(seed: number): Promise<SimulationReport> {
  const report = reports.get(seed) ?? (await simulate({ ...optionsFor(seed), seed }));
  reports.set(seed, report);
  return report;
}

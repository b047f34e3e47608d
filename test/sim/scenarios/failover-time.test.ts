/** The README's failover time, with default timers: from the leader's death to the first acknowledged write. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DEFAULT_LIMITS } from '../../../src/raft/core/state.ts';
import { bySize } from '../../helpers/size.ts';
import { ELECTION_WAIT_MS, healthyWorld } from '../runtime/quiet-world.ts';
import { PLAIN_JOB } from '../workload/job-draws.ts';
import { Workload } from '../workload/workload.ts';

const SEEDS = bySize({ quick: 10, all: 100, long: 1_000 });
const RETRY_MS = 100;

// After a power failure, NATS gives no hint that the leader is gone.
for (const [fault, hintLossShare, msMax] of [
  ['crash', 0, 1_000],
  ['power failure', 1, 2_000],
] as const) {
  test(`a write is acknowledged within ${msMax} ms of the leader's ${fault}`, async (t) => {
    const failovers = [];
    for (let seed = 1; seed <= SEEDS; seed += 1) failovers.push(await failOver(seed, hintLossShare));

    const times = failovers.map(({ ms }) => ms).sort((left, right) => left - right);
    t.diagnostic(`${SEEDS} seeds: median ${times[SEEDS / 2]} ms, longest ${times.at(-1)} ms`);
    assert.deepEqual(
      failovers.filter(({ ms }) => ms > msMax),
      [],
    );
  });
}

/** More than one term means that a vote was split. */
async function failOver(seed: number, hintLossShare: number): Promise<{ seed: number; ms: number; terms: number }> {
  const { electionTicks } = DEFAULT_LIMITS;
  const world = await healthyWorld(seed, { voters: seed % 4 === 0 ? 5 : 3, agents: 0, hintLossShare, electionTicks });
  const workload = new Workload(world);
  // Varies the time since the last heartbeat.
  await world.runFor(seed % 100);
  const lastTerm = (): number => world.invariants.history.at(-1)?.term ?? 0;
  const [leader, term, crashedMs] = [world.steadyLeader, lastTerm(), world.clock.monotonic()];
  const follower = world.servers.find((server) => server !== leader);
  assert.ok(follower !== undefined);
  leader.crash(() => 0.5, 'prefix');
  const write = (): void => {
    workload.submit(
      follower,
      workload.make({ type: 'put-job', job: { ...PLAIN_JOB, name: 'probe' }, runOnCreate: false }),
    );
    world.clock.after(RETRY_MS, write);
  };
  write();
  await world.runUntil(
    () => workload.done.has('put-job'),
    ELECTION_WAIT_MS,
    () => `a write in seed ${seed}`,
  );
  return { seed, ms: Math.ceil(world.clock.monotonic() - crashedMs), terms: lastTerm() - term };
}

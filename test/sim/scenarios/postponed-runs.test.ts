import assert from 'node:assert/strict';
import type { Intent } from '../../../src/scheduler/state/model/intent.ts';
import { bySize } from '../../helpers/size.ts';
import { test } from '../../helpers/slow.ts';
import { checkAllRows } from '../checks/row-checks.ts';
import { between, chance, pick, STREAMS, streamFor } from '../draw.ts';
import { followsLeader } from '../runtime/node-status.ts';
import { ELECTION_WAIT_MS, healthyWorld } from '../runtime/quiet-world.ts';
import { PLAIN_JOB } from '../workload/job-draws.ts';
import { submitAndWait } from '../workload/pause.ts';
import { Workload } from '../workload/workload.ts';

const DUE_MS = Date.parse('2027-01-08T12:00:20Z');
const POSTPONED_MS = Date.parse('2027-01-09T12:00:20Z');
const MOVED = { calendars: ['holidays'], onClosed: 'next' } as const;
/** None has a time on the day that was postponed, or on the next. */
const EDITS = ['20 0 12 20 * *', '0 30 6 * * mon', '0 0 0 1 2 *'];

for (let seed = 1; seed <= bySize({ quick: 1, all: 3, long: 20 }); seed += 1) {
  test(`a postponed run starts once after edits of its schedule and failovers, seed ${seed}`, {
    slow: true,
  }, async () => {
    const world = await healthyWorld(seed, { voters: 3, agents: 0 }, { startMs: DUE_MS - 20_000 });
    const [random, workload] = [streamFor(seed, STREAMS.workload), new Workload(world)];
    const submit = (intent: Intent) => submitAndWait(world, workload, workload.make(intent), intent.type);
    const save = async (schedule: string, moves: Partial<typeof MOVED>): Promise<void> => {
      await submit({ type: 'put-job', job: { ...PLAIN_JOB, name: 'report', schedule, ...moves }, runOnCreate: false });
      await submit({ type: 'put-schedules', name: 'queue', schedules: [{ key: 'a', timing: { schedule, ...moves } }] });
    };
    const failOver = async (): Promise<void> => {
      const leader = world.steadyLeader;
      leader.crash(random, 'any-subset');
      leader.start();
      const isHealthy = () => world.servers.every((server) => followsLeader(world, server));
      await world.runUntil(isHealthy, ELECTION_WAIT_MS, () => 'a new leader');
    };
    const started: [string, number][] = [];
    world.onCommitted = (_state, _command, events) => {
      for (const event of events) {
        if (event.type === 'fired' && event.outcome === 'ran') started.push(['job', event.firstMs]);
        if (event.type === 'schedule-fired' && event.outcome === 'ran') started.push(['queue', event.firstMs]);
      }
    };
    await world.levels.untilRaised();
    await submit({ type: 'set-record', kind: 'calendar', name: 'holidays', value: { closed: ['2027-01-08'] } });
    await submit({ type: 'put-job', job: { ...PLAIN_JOB, name: 'queue' }, runOnCreate: false });
    await save('20 0 12 8 * *', MOVED);
    await world.runFor(DUE_MS + 1_000 - world.clock.now());

    for (let edit = 0; edit < 3; edit += 1) {
      await save(pick(random, EDITS), chance(random, 0.7) ? MOVED : {});
      if (chance(random, 0.5)) await failOver();
    }
    world.skipTime(POSTPONED_MS - 5_000 - world.clock.now());
    await world.runFor(between(random, 4_000, 5_100));
    await failOver();
    await world.runFor(15_000);

    assert.deepEqual(started.toSorted(), [
      ['job', POSTPONED_MS],
      ['queue', POSTPONED_MS],
    ]);
    world.invariants.checkRows(world);
    await checkAllRows(world);
  });
}

import assert from 'node:assert/strict';
import { type Random, randomInteger, seededRandom } from '../../../src/base/random.ts';
import type { AttemptOutcome } from '../../../src/jobs/execution.ts';
import { HAPPENINGS, type Happening } from '../../../src/jobs/happening.ts';
import { countInstants } from '../../../src/jobs/schedule/next.ts';
import { LeaderCache } from '../../../src/scheduler/leader/cache/leader-cache.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { idsIn, lanePrefix } from '../../../src/scheduler/state/model/run-index.ts';
import { fc, pick, testRandom } from '../../helpers/seed.ts';
import { casesBySize } from '../../helpers/size.ts';
import { test } from '../../helpers/slow.ts';
import { checkState } from '../invariants.ts';
import { Machine, MINUTE_MS, makeFinish, makeJob, NOON_MS, SECOND_MS, schedules } from '../machine.ts';
import { waitsIn } from '../row-lists.ts';

const NAMES = ['ann', 'bob', 'cid'];
const SCHEDULES = ['* * * * * *', '*/7 * * * * *', '@every 3s', '@minutely', '@manually', '@at 2026-01-01T12:00:30Z'];
const OUTCOMES: readonly AttemptOutcome[] = [
  'succeeded',
  'succeeded',
  'failed',
  'timed-out',
  'lost',
  'refused',
  'cancelled',
];

/** Applies one random cluster operation. */
function randomOperation(machine: Machine, random: Random): void {
  machine.nowMs += pick(random, [0, 0, 1, 300, SECOND_MS, SECOND_MS, 5 * SECOND_MS, 2 * MINUTE_MS]);
  const name = pick(random, NAMES);
  const uid = machine.uid(name);
  switch (randomInteger(random, 0, 12)) {
    case 0:
      machine.submit({
        type: 'put-job',
        job: randomJob(name, random, machine.state.limits.length > 0),
        runOnCreate: random() < 0.2,
      });
      return;
    case 1:
      machine.submit({ type: 'toggle-job', name });
      return;
    case 2:
      if (random() < 0.3) machine.submit({ type: 'delete-job', name });
      return;
    case 3:
      machine.submit({ type: 'run-job', name });
      return;
    case 4:
      machine.node(pick(random, ['n1', 'n2']), { boot: randomInteger(random, 1, 5), slots: 3 });
      return;
    case 5: {
      const node = pick(random, ['n1', 'n2']);
      const session = machine.state.meta.appliedIndex - randomInteger(random, 0, 30);
      const { nowMs } = machine;
      if (random() < 0.5) machine.apply({ type: 'close-session', nowMs, node, session, hasLeft: random() < 0.5 });
      else machine.apply({ type: 'forget-nodes', nowMs, nodes: [{ node, session }] });
      return;
    }
    case 6:
    case 7:
    case 8:
      if (uid !== undefined) machine.fire(uid, randomTargets(machine, random));
      return;
    case 9:
    case 10:
      return finishSome(machine, random);
    case 11:
      return notifySome(machine, random);
    default:
      return placeSome(machine, random);
  }
}

function randomJob(name: string, random: Random, hasLimit: boolean) {
  const parentJob = random() < 0.2 ? pick(random, NAMES) : '';
  return makeJob({
    name,
    schedule: pick(random, SCHEDULES),
    parentJob: parentJob === name ? '' : parentJob,
    disabled: random() < 0.2,
    concurrency: random() < 0.5 ? 'forbid' : 'allow',
    retries: randomInteger(random, 0, 2),
    onLost: random() < 0.5 ? 'retry' : 'fail',
    ephemeral: random() < 0.2,
    keepRuns: randomInteger(random, 1, 3),
    startsAtMs: random() < 0.3 ? NOON_MS + randomInteger(random, 0, 60) * SECOND_MS : null,
    expiresAtMs: random() < 0.3 ? NOON_MS + randomInteger(random, 30, 300) * SECOND_MS : null,
    startWithinMs: random() < 0.5 ? 2 * SECOND_MS : null,
    limits: hasLimit && random() < 0.5 ? { db: 1 } : null,
    ...(hasLimit && random() < 0.5 ? { mustStartWithinMs: SECOND_MS, mustSucceedBy: MINUTE_MS } : {}),
    processors: hasLimit && random() < 0.2 ? { log: {} } : null,
  });
}

/** Records random delivery results, and runs random deadline checks. */
function notifySome(machine: Machine, random: Random): void {
  const { nowMs } = machine;
  const sampledKeys = [...machine.rows().keys()].filter(() => random() < 0.7);
  const settled = sampledKeys
    .filter((key) => key.startsWith('message/'))
    .map((key) => ({ key, undelivered: random() < 0.5 ? [] : [{ receiver: 'ops', error: 'down' }] }));
  machine.apply({ type: 'settle-messages', nowMs, settled });
  const checks = sampledKeys.filter((key) => key.startsWith('check/'));
  const uid = machine.uid(pick(random, NAMES));
  const slow = (uid === undefined ? [] : machine.openRuns(uid)).map(({ id }) => ({ run: id, limitMs: 1 }));
  machine.apply({ type: 'check-times', nowMs, checks, slow });
}

function addLimitAndSubscriptions(machine: Machine): void {
  machine.submit({ type: 'set-limit', name: 'db', units: 3 });
  const happenings = Object.keys(HAPPENINGS) as Happening[];
  const subscriptions = [{ happenings, labels: {}, readers: 'people' }] as const;
  machine.apply({ type: 'note-wishes', nowMs: machine.nowMs, wishes: subscriptions });
}

function randomTargets(machine: Machine, random: Random) {
  return machine.roster.rows
    .filter(() => random() < 0.6)
    .map(({ node, session }) => ({ node, session: random() < 0.1 ? session + 1 : session }));
}

function finishSome(machine: Machine, random: Random): void {
  const finishes = machine
    .openAttempts()
    .filter(() => random() < 0.7)
    .map((execution) => makeFinish(execution, pick(random, OUTCOMES), { finishedAtMs: machine.nowMs }));
  if (random() < 0.1) finishes.push(makeFinish('0-1-s1-0-1', 'succeeded'));
  machine.apply({ type: 'finish', nowMs: machine.nowMs, finishes });
}

function placeSome(machine: Machine, random: Random): void {
  const { nowMs } = machine;
  const rows = machine.rows();
  const waits = waitsIn(rows).map(({ run, ordinal }) => ({ run, ordinal }));
  if (random() < 0.5) machine.apply({ type: 'expire', nowMs, waits });
  else {
    const items = waits.map((wait) => ({ ...wait, targets: randomTargets(machine, random) }));
    machine.apply({ type: 'assign', nowMs, items });
  }
  for (const [key, row] of rows) {
    if (row.type === 'purge') machine.apply({ type: 'purge', nowMs, uid: keys.uidAtEnd(key) });
  }
}

test('the state invariants hold under random operations', { slow: true }, async () => {
  await fc.assert(
    fc.property(fc.nat(), (seed) => {
      const random = seededRandom(seed);
      const machine = new Machine();
      machine.node('n1');
      for (let index = 0; index < 100; index += 1) {
        if (index === 20) addLimitAndSubscriptions(machine);
        randomOperation(machine, random);
        if (random() < 0.1) machine.flush();
        checkState(machine);
      }
    }),
    { numRuns: casesBySize(25) },
  );
});

test('a leader cache updated from events equals one loaded from the rows', { slow: true }, async () => {
  await fc.assert(
    fc.property(fc.nat(), (seed) => {
      const random = seededRandom(seed);
      const machine = new Machine();
      machine.node('n1');
      if (random() < 0.7) addLimitAndSubscriptions(machine);
      for (let index = 0; index < 20; index += 1) randomOperation(machine, random);
      const incremental = loadCache(machine);
      const replayNext = machine.replayNext.bind(machine);
      machine.replayNext = () => {
        const events = replayNext();
        for (const event of events) incremental.onEvent(event);
        return events;
      };

      for (let index = 0; index < 100; index += 1) randomOperation(machine, random);

      assert.deepEqual(contentsOf(incremental, machine), contentsOf(loadCache(machine), machine));
    }),
    { numRuns: casesBySize(50) },
  );
});

/** The cache that a new leader would load, but with all future due times. */
function loadCache(machine: Machine): LeaderCache {
  const cache = new LeaderCache(machine.state);
  cache.sweep(Number.MAX_SAFE_INTEGER / 2, (_, sampledKeys) => cache.take(sampledKeys));
  machine.clock.advance(0);
  return cache;
}

/** Omits the waits of deleted jobs, which the cache drops lazily. */
function contentsOf({ roster, open, waiting, due }: LeaderCache, machine: Machine): unknown {
  return {
    nodes: roster.rows.map(({ node, session, isOpen }) => `${node} ${session} ${isOpen}`).sort(),
    open: [...open].map(([execution, { node, session }]) => `${execution} ${node} ${session}`).sort(),
    waits: waiting
      .priorities(Number.MAX_SAFE_INTEGER)
      .flatMap((priority) => [...waiting.heads(priority)])
      .flatMap(({ lane }) => [...idsIn(machine.state, lane.uid, { prefix: lanePrefix(lane.id) })])
      .filter(({ run }) => machine.state.has(keys.job(run.slice(0, run.lastIndexOf('-')))))
      .map(({ run, ordinal }) => `${run} ${ordinal} ${machine.wait(run, ordinal)?.attempt}`)
      .sort(),
    due: timesOf(due),
  };
}

/** Jobs that are due in the same instant have no order among themselves. */
function timesOf(due: LeaderCache['due']): string[] {
  const times: string[] = [];
  for (let { nextMs } = due; nextMs < Number.POSITIVE_INFINITY; { nextMs } = due) {
    times.push(...due.take(nextMs).map((uid) => `${nextMs} ${uid}`));
  }
  return times.sort();
}

test('the same log yields the same state, regardless of flushes, cache evictions and crashes', {
  slow: true,
}, async () => {
  await fc.assert(
    fc.property(fc.nat(), (seed) => {
      const random = seededRandom(seed);
      const first = new Machine();
      const second = new Machine();
      first.node('n1');
      for (let index = 0; index < 150; index += 1) randomOperation(first, random);

      second.log.push(...first.log);
      while (second.state.meta.appliedIndex < first.log.length) {
        second.replayNext();
        if (random() < 0.2) {
          // Only one flush runs at a time, and a crash may interrupt it.
          second.clock.advance(0);
          second.state.flush(() => {});
        }
        if (random() < 0.2) second.clock.advance(0);
        if (random() < 0.1) second.crash(random, random() < 0.5 ? 'prefix' : 'any-subset');
      }

      assert.equal(second.state.rowHash(), first.state.rowHash());
      assert.deepEqual(second.state.meta, first.state.meta);
      checkState(second);
      second.clock.advance(0);
      second.flush();
      second.crash(random, 'any-subset');
      assert.equal(second.state.rowHash(), first.state.rowHash());
    }),
    { numRuns: casesBySize(20) },
  );
});

test('every scheduled time has exactly one outcome, across edits and toggles', { slow: true }, async () => {
  await fc.assert(
    fc.property(fc.nat(), (seed) => {
      const random = seededRandom(seed);
      const machine = new Machine();
      const node = machine.node('n1');
      const uid = machine.put({ schedule: pick(random, SCHEDULES) });
      const spans = [{ generation: 1, fromMs: machine.state.meta.loggedMs, row: machine.job(uid), isPut: true }];
      for (let index = 0; index < 40; index += 1) {
        machine.nowMs += randomInteger(random, 0, 8_000);
        const roll = random();
        if (roll < 0.2) machine.put({ schedule: pick(random, SCHEDULES), disabled: random() < 0.3 });
        else if (roll < 0.4) machine.submit({ type: 'toggle-job', name: 'job' });
        else machine.fire(uid, random() < 0.7 ? [node] : []);
        const { generation } = machine.job(uid);
        if (generation !== spans.length)
          spans.push({ generation, fromMs: machine.state.meta.loggedMs, row: machine.job(uid), isPut: roll < 0.2 });
      }
      machine.submit({ type: 'toggle-job', name: 'job' });

      spans.forEach(({ generation, fromMs, row, isPut }, index) => {
        const toMs = spans[index + 1]?.fromMs ?? machine.state.meta.loggedMs;
        const { schedule, context } = schedules.sourceOf(row, 0);
        // Saving a job also runs an `@at` time within the last minute, unless it or a later time has an outcome.
        const decidedMs = machine.fires(uid).findLast((fire) => fire.generation < generation)?.lastMs ?? 0;
        const includesLastMinute = isPut && schedule.type === 'at' && !row.job.disabled;
        const expected = countInstants(
          schedule,
          context,
          includesLastMinute ? Math.max(decidedMs, fromMs - 60_000) : fromMs,
          toMs,
        );
        const fires = machine.fires(uid).filter((fire) => fire.generation === generation);
        assert.deepEqual(
          {
            count: fires.reduce((sum, fire) => sum + fire.count, 0),
            firstMs: fires[0]?.firstMs ?? null,
            lastMs: fires.at(-1)?.lastMs ?? null,
          },
          expected,
          `generation ${generation}`,
        );
      });
    }),
    { numRuns: casesBySize(100) },
  );
});

test('replaying the log emits the same events', () => {
  const random = testRandom();
  const first = new Machine();
  const eventsByIndex: string[] = [];
  first.node('n1');
  eventsByIndex.push(JSON.stringify(first.events));
  for (let index = 0; index < 100; index += 1) {
    const before = first.state.meta.appliedIndex;
    randomOperation(first, random);
    if (first.state.meta.appliedIndex === before + 1) eventsByIndex[before] = JSON.stringify(first.events);
  }

  const second = new Machine();
  second.log.push(...first.log);
  for (const [index] of first.log.entries()) {
    second.replayNext();
    if (eventsByIndex[index] !== undefined) assert.equal(JSON.stringify(second.events), eventsByIndex[index]);
  }
});

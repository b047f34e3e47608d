import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type Rehearsed,
  rehearse,
  type Scenario,
  type ScenarioJob,
  type ScenarioNode,
} from '../../../src/cli/rehearse/rehearsal.ts';
import { fullJob, type Job } from '../../../src/jobs/job.ts';
import { createIntlZones } from '../../../src/jobs/schedule/time/intl-zones.ts';
import { DEFAULT_CLUSTER_SETTINGS } from '../../../src/scheduler/state/model/settings.ts';

const ZONES = createIntlZones();
const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** In Berlin the clocks show an hour more. */
const FROM_MS = Date.UTC(2026, 0, 5, 10, 30);

function job(name: string, changes: Partial<Job> = {}, paused: ScenarioJob['paused'] = null): ScenarioJob {
  const plain = { name, schedule: '0 * * * *', timezone: 'Europe/Berlin', executor: 'shell', targets: 1 };
  return { job: fullJob({ ...plain, ...changes }), createdMs: FROM_MS - 90_500, paused };
}

function node(name: string, changes: Partial<ScenarioNode> = {}): ScenarioNode {
  return {
    node: `id-${name}`,
    name,
    isServer: false,
    tags: {},
    slots: 2,
    version: '1.0.0',
    isDrained: false,
    ...changes,
  };
}

/** Three hours in which each run takes ten minutes. */
function play(changes: Partial<Scenario>): Rehearsed {
  return rehearse({
    fromMs: FROM_MS,
    untilMs: FROM_MS + 3 * HOUR_MS,
    zones: ZONES,
    settings: DEFAULT_CLUSTER_SETTINGS,
    jobs: [],
    nodes: [node('a1')],
    limits: [],
    calendars: [],
    tookMs: () => 10 * MINUTE_MS,
    runsMax: 1_000,
    ...changes,
  });
}

/** Such as `late 11:00 12:00: why`, with the times in UTC. */
function told({ findings }: Rehearsed): readonly string[] {
  return findings.map(({ job, kind, why, timesMs }) => {
    const times = timesMs.map((atMs) => new Date(atMs).toISOString().slice(11, 16));
    return `${job} ${kind} ${times.join(' ')}: ${why}`;
  });
}

test('runs that find a free slot at their time are no findings', () => {
  const rehearsed = play({ jobs: [job('one'), job('two')] });

  assert.deepEqual(told(rehearsed), []);
  assert.equal(rehearsed.runs, 6);
  assert.equal(rehearsed.untilMs, FROM_MS + 3 * HOUR_MS);
});

test('a run that waits for the rate of a shared limit is late', () => {
  const limits = [{ name: 'mail', units: 10, rate: { count: 1, perMs: 20 * MINUTE_MS } }];
  const jobs = ['one', 'two'].map((name) => job(name, { limits: { mail: 1 } }));

  const { findings } = play({ jobs, limits });

  assert.deepEqual(
    findings.map(({ kind, count }) => [kind, count]),
    [['late', 3]],
  );
});

test('a run that waits for a slot is late, and says what it waited for', () => {
  const { findings } = play({ jobs: [job('one'), job('two')], nodes: [node('a1', { slots: 1 })] });

  assert.equal(findings.length >= 1, true);
  assert.equal(
    findings.reduce((sum, { count }) => sum + count, 0),
    3,
  );
  for (const { kind, why, latestByMs } of findings) {
    assert.equal(kind, 'late');
    assert.equal(why, 'waited for a node with a free slot: 1 node matched, 1 full');
    assert.equal(latestByMs, 10 * MINUTE_MS);
  }
});

test('a job that overruns is skipped, or overlaps, as its concurrency says', () => {
  const half = { schedule: '*/30 * * * *' };
  const jobs = [job('alone', { ...half, concurrency: 'forbid' }), job('beside', half)];

  const rehearsed = play({ jobs, nodes: [node('a1', { slots: 9 })], tookMs: () => 40 * MINUTE_MS });

  assert.deepEqual(told(rehearsed), [
    'alone skipped 11:30 12:30 13:30: another run of the job was active, and its concurrency setting forbids overlaps',
    'beside overlapping 11:30 12:00 12:30 13:00 13:30: an earlier run of the job was still active',
  ]);
});

test('a job without a node for its tags is missed when its next time comes', () => {
  const rehearsed = play({ jobs: [job('dump', { tags: { role: 'db' } })] });

  assert.deepEqual(told(rehearsed), [
    'dump missed 11:00 12:00: no node matched the tag role=db',
    'dump late 13:00: waited for a node: no node matched the tag role=db',
  ]);
});

test('a shared limit makes runs wait', () => {
  const limits = { limits: { licence: 1 } };

  const { findings } = play({
    jobs: [job('one', limits), job('two', { ...limits, schedule: '5 * * * *' })],
    limits: [{ name: 'licence', units: 1 }],
  });

  assert.deepEqual(
    findings.map(({ job, kind, why, count, latestByMs }) => [job, kind, why, count, latestByMs]),
    [['two', 'late', 'waited for units of the limit licence', 3, 5 * MINUTE_MS]],
  );
});

test('a pause holds its job back from its beginning on, and a closed calendar is no finding', () => {
  const paused = { sinceMs: FROM_MS + HOUR_MS, untilMs: null, reason: 'moves house' };

  const rehearsed = play({
    jobs: [job('held', {}, paused), job('closed', { calendars: ['noon'] })],
    calendars: [{ name: 'noon', closed: ['mon-fri 12:00-14:30'] }],
  });

  assert.deepEqual(told(rehearsed), ['held skipped 12:00 13:00: the job was paused']);
});

test('a node that is taken away takes its run along, unless the job wants another attempt', () => {
  const nodes = [node('a1', { slots: 1, goneMs: FROM_MS + 35 * MINUTE_MS }), node('a2', { slots: 1 })];
  const schedule = '0 12 * * *';

  for (const [changes, lost] of [
    [{}, 1],
    [{ onLost: 'retry', retries: 1 }, 0],
  ] as const) {
    const { findings } = play({
      nodes,
      jobs: [job('one', { schedule, ...changes }), job('two', { schedule, ...changes })],
    });

    assert.deepEqual(
      findings.map(({ kind, why }) => `${kind}: ${why}`),
      Array(lost).fill('cut-off: its node died'),
    );
  }
});

test('a job that takes longer than its timeout is cut off', () => {
  const rehearsed = play({ jobs: [job('slow', { timeoutMs: 9 * MINUTE_MS, schedule: '0 12 * * *' })] });

  assert.deepEqual(told(rehearsed), ['slow cut-off 11:00: timed out']);
});

test('an interval counts from when the job was put, also back to times before that', () => {
  const firstMs = FROM_MS - 91_000 + HOUR_MS;
  for (const createdMs of [FROM_MS - 90_500, FROM_MS - 90_500 + 50 * HOUR_MS]) {
    const times: number[] = [];

    play({
      jobs: [{ ...job('often', { schedule: '@every 1h' }), createdMs }],
      tookMs: (_, { scheduledAtMs }) => times.push(scheduledAtMs ?? 0),
    });

    assert.deepEqual(times, [firstMs, firstMs + HOUR_MS, firstMs + 2 * HOUR_MS]);
  }
});

test('a rehearsal ends at its limit of runs, and says where', () => {
  const rehearsed = play({ jobs: [job('often', { schedule: '* * * * *' })], tookMs: () => 1, runsMax: 30 });

  assert.equal(rehearsed.runs, 31);
  assert.equal(rehearsed.untilMs, FROM_MS + 31 * MINUTE_MS);
});

test('a time that waits for other jobs names them', () => {
  const once = { schedule: '0 12 * * *' };
  const parents = [job('load', once), job('hand', { schedule: '@manually' })];
  const children = [
    job('sums', { ...once, after: ['load'] }),
    job('bills', { ...once, after: ['load', 'hand'], startWithinMs: HOUR_MS }),
  ];

  assert.deepEqual(told(play({ jobs: [...parents, ...children] })), [
    'bills missed 11:00: a job that it depends on (after) did not finish with the required outcome in time: hand',
    'sums late 11:00: waited for load to finish',
  ]);
});

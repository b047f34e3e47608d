import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createPromMetrics } from '../../../src/base/metrics/prom-metrics.ts';
import { type Log, silentLog } from '../../../src/base/telemetry.ts';
import { ClusterTime } from '../../../src/scheduler/leader/cluster-time.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { Server } from '../server.ts';

const DAY_MS = 86_400_000;

/** The cluster time of s1 among `servers` voters. `receive` reports other clocks as offsets from the true time. */
function setup(servers = 3) {
  const clock = new VirtualClock();
  const warnings: string[] = [];
  const log: Log = { ...silentLog, warn: (message) => warnings.push(message) };
  const voters = Array.from({ length: servers }, (_, index) => `s${index + 1}`);
  const metrics = createPromMetrics();
  const time = new ClusterTime({ node: 's1', voters, clock, log, metrics });
  const trueTime = () => clock.now() - clock.skewMs;
  const receive = (offsetsMs: Readonly<Record<string, number>>): void => {
    for (const [node, offsetMs] of Object.entries(offsetsMs)) time.heard(node, trueTime() + offsetMs);
  };
  /** The offset of cluster time from the true time, or null while it is unknown. */
  const clusterOffset = (): number | null => (time.isKnown ? time.now() - trueTime() : null);
  return { clock, time, warnings, receive, clusterOffset, metrics };
}

test("cluster time follows the leader's clock unless the other voters' clocks contradict it", () => {
  const cases: [leaderMs: number, othersMs: Record<string, number>, expectedMs: number | null][] = [
    [0, {}, null],
    [0, { a1: 0, s9: 0 }, null],
    [300, { s2: -400 }, 300],
    [300, { s2: -400, s3: 9_000 }, 300],
    [DAY_MS, { s2: 0 }, 0],
    [DAY_MS, { s2: 0, s3: 20 }, 20],
    [0, { s2: DAY_MS }, 0],
    [0, { s2: DAY_MS, s3: -20 }, 0],
    [-DAY_MS, { s2: 0, s3: 20 }, 0],
    [-DAY_MS, { s2: 0 }, -DAY_MS],
    [0, { s2: -DAY_MS }, -DAY_MS],
    [DAY_MS, { s2: 2 * DAY_MS, s3: 0 }, DAY_MS],
  ];
  for (const [leaderOffset, others, expected] of cases) {
    const { clock, time, receive, clusterOffset } = setup();
    clock.skewMs = leaderOffset;
    time.now();
    clock.advance(60_000);

    receive(others);

    assert.equal(clusterOffset(), expected, JSON.stringify([leaderOffset, others]));
  }
});

test('a single server believes a jump of more than ten minutes only after it has lasted a minute', () => {
  const cases: (readonly [afterMs: number, skewMs: number, expectedMs: number])[][] = [
    [[0, 600_000, 600_000]],
    [
      [0, 600_001, 0],
      [59_999, 600_001, 0],
      [1, 600_001, 600_001],
    ],
    [
      [0, DAY_MS, 0],
      [50_000, 0, 0],
      [5_000, DAY_MS, 0],
      [50_000, DAY_MS, 0],
    ],
    [
      [0, DAY_MS, 0],
      [59_000, 9 * DAY_MS, 0],
      [59_000, 9 * DAY_MS, 0],
      [1_000, 9 * DAY_MS, 9 * DAY_MS],
    ],
  ];
  for (const steps of cases) {
    const { clock, clusterOffset } = setup(1);
    for (const [afterMs, skewMs, expectedMs] of steps) {
      clock.advance(afterMs);
      clock.skewMs = skewMs;

      assert.equal(clusterOffset(), expectedMs, JSON.stringify(steps));
    }
  }
});

test('only the latest jumps are remembered', () => {
  const { clock, time, receive, clusterOffset } = setup();

  for (let day = 1; day <= 365; day += 1) {
    clock.skewMs = day * DAY_MS;
    time.now();
    clock.advance(60_000);
    receive({ s2: day * DAY_MS });
    assert.equal(clusterOffset(), day * DAY_MS);
  }

  assert.equal(time.jumpsBetween(0, clock.now()).length, 8);
  assert.deepEqual(time.jumpsBetween(clock.now() - 1, clock.now()), [[clock.now() - DAY_MS, clock.now()]]);
});

test('logged time that is more than 30 s ahead of the clocks is logged and exported', async () => {
  const { clock, time, warnings, metrics } = setup(1);

  time.report(clock.now() + 30_000);
  assert.equal(warnings.length, 0);
  time.report(clock.now() + DAY_MS);

  assert.match(warnings.join(), /ahead of the clocks.*--reset-clock/);
  assert.match(await metrics.text(), /^carillon_logged_time_ahead_seconds 86400$/m);
  time.restart();
  assert.match(await metrics.text(), /^carillon_logged_time_ahead_seconds 0$/m);
});

test('a cluster of five tolerates two wrong clocks', () => {
  const { clock, time, receive, clusterOffset } = setup(5);
  clock.skewMs = DAY_MS;
  time.now();
  clock.advance(60_000);

  receive({ s2: 0 });
  assert.equal(clusterOffset(), null);
  receive({ s3: 30, s4: DAY_MS, s5: -10 });

  assert.equal(clusterOffset(), 30);
});

test("a jump of the leader's clock is corrected immediately, and old clock readings expire", () => {
  const { clock, receive, clusterOffset } = setup();
  receive({ s2: 0, s3: 0 });

  clock.advance(5_000);
  clock.skewMs = DAY_MS;
  assert.equal(clusterOffset(), 0);
  clock.advance(6_000);

  assert.equal(clusterOffset(), null);
});

test('after a stall, clock readings are ignored until queued messages have been processed', () => {
  const { clock, time, receive, clusterOffset } = setup();
  receive({ s2: DAY_MS });

  time.onStall();
  receive({ s2: DAY_MS, s3: DAY_MS });
  assert.equal(clusterOffset(), null);
  clock.advance(1_000);
  receive({ s2: 0, s3: DAY_MS });

  assert.equal(clusterOffset(), 0);
});

test('clock skew and paused cluster time are logged as rate-limited warnings', () => {
  const { clock, time, warnings, receive } = setup();
  time.restart();
  time.report();
  clock.advance(2_900);
  time.report();
  assert.deepEqual(warnings, []);
  clock.advance(200);
  time.report();
  assert.match(warnings.join('\n'), /^cluster time is paused/);

  clock.advance(61_000);
  receive({ s2: 0, s3: 0 });
  clock.skewMs = DAY_MS;
  for (let check = 0; check < 10; check += 1) time.report();

  assert.match(warnings.at(-1) ?? '', /leader's clock is ahead/);
  assert.match(warnings[1] ?? '', /^the clock jumped ahead/);
  assert.equal(warnings.length, 4, warnings.join('\n'));
});

test('a leader proposes nothing until it has a clock reading from another voter', () => {
  const server = new Server({ voters: ['s1', 's2', 's3'] });
  server.lead();
  server.advance(1_000);
  assert.equal(server.proposed.length, 0);

  server.hello('s2', { isServer: true });
  server.advance(200);

  assert.ok(server.proposed.some(({ type }) => type === 'genesis'));
});

test('a re-elected leader needs fresh clock readings', () => {
  const { time, receive, clusterOffset } = setup();
  receive({ s2: 0, s3: DAY_MS });

  time.restart();
  const afterRestart = clusterOffset();
  receive({ s2: 0 });

  assert.deepEqual([afterRestart, clusterOffset()], [null, 0]);
});

test('the clock skew metric is reset when leadership changes', async () => {
  const { clock, time, receive, metrics } = setup();
  clock.skewMs = DAY_MS;
  receive({ s2: 0, s3: 0 });
  time.report();
  const whileLeader = await metrics.text();

  time.restart();

  assert.match(whileLeader, /^carillon_clock_ahead_seconds 86400$/m);
  assert.match(await metrics.text(), /^carillon_clock_ahead_seconds 0$/m);
});

test('warnings about skew do not suppress the warning that cluster time is ahead', () => {
  const { clock, time, receive, warnings } = setup();
  clock.skewMs = DAY_MS;
  receive({ s2: 0, s3: 0 });
  for (let beat = 0; beat < 3; beat += 1) time.report();

  time.report(clock.now());

  assert.match(warnings.at(-1) ?? '', /--reset-clock/);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLog } from '../../src/base/telemetry.ts';
import { LeadershipLog } from '../../src/startup/server-node.ts';

const REASON = 'it takes 2 of 3 servers to elect a leader, and this server cannot reach s2, s3';

function setup() {
  const lines: string[] = [];
  const line = (level: string) => (message: string, fields?: object) =>
    lines.push(`${level} ${message} ${JSON.stringify(fields)}`);
  const leadership = new LeadershipLog({ ...silentLog, info: line('info'), warn: line('warn') });
  const elect = (name: string, term: number, nowMs: number) =>
    leadership.observe({ leader: { node: `id-of-${name}`, name }, term, checks: [] }, nowMs);
  const leaderless = (nowMs: number) =>
    leadership.observe(
      { leader: null, term: 2, checks: [{ name: 'leader', isOk: false, detail: '', cause: REASON }] },
      nowMs,
    );
  return { lines, leadership, elect, leaderless };
}

test('each new leader is logged once, by name', () => {
  const { lines, leadership, elect } = setup();

  leadership.observe({ leader: { node: 'unnamed', name: 'unnamed' }, term: 2, checks: [] }, 0);
  elect('s1', 2, 0);
  elect('s1', 2, 250);
  elect('s2', 3, 500);

  assert.deepEqual(lines, ['info s1 leads {"term":2}', 'info s2 leads {"term":3}']);
});

test('a server without a leader logs the reason after 5 s and then once a minute, but not during a brief election', () => {
  const { lines, elect, leaderless } = setup();
  elect('s1', 2, 0);
  leaderless(1_000);
  elect('s1', 2, 2_000);
  lines.length = 0;

  for (let nowMs = 10_000; nowMs <= 80_000; nowMs += 250) leaderless(nowMs);

  assert.deepEqual(lines, [
    `warn this server knows no leader: ${REASON} {"seconds":5}`,
    `warn this server knows no leader: ${REASON} {"seconds":65}`,
  ]);
});

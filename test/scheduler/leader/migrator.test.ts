/** The migration to feature level 18. The clock starts at noon on Thursday, 1 January 2026. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { levelOf } from '../../../src/base/features.ts';
import { type Log, silentLog } from '../../../src/base/telemetry.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { checkState } from '../invariants.ts';
import { SECOND_MS } from '../machine.ts';
import { scheduledQueue } from '../scheduled-queue.ts';
import { put, Server } from '../server.ts';

const LEVEL = levelOf('corrected-defaults');
const RUN_ONCE = { missing: 'next', repeated: 'once' };

function olderCluster(defaultTargets: 'all' | number = 'all') {
  const lines: string[] = [];
  const log: Log = { ...silentLog, with: () => log, info: (line) => void lines.push(line) };
  const server = new Server({ log, settings: { defaultTargets } });
  const { machine } = server;
  machine.state.meta = { ...machine.state.meta, featureLevel: LEVEL - 1 };
  const raise = (): void => {
    server.role({ role: 'follower' });
    const command = { type: 'raise-level', nowMs: machine.clock.now(), level: LEVEL, version: '0.18.0' } as const;
    server.follow({ proposed: [command], term: server.term });
    server.lead();
  };
  const upgrade = (): void => {
    raise();
    server.advance(10 * SECOND_MS);
  };
  return { server, machine, lines, raise, upgrade };
}

function shell(command: string) {
  return { executor: 'shell', executorConfig: { command, shell: 'true' } };
}

test('stored jobs keep their nodes and commands, get the corrected verdicts, and are listed once', () => {
  const { server, machine, lines, upgrade } = olderCluster();
  server.lead();
  const uids = [
    put(server, { name: 'everywhere', ...shell('dump | gzip') }),
    put(server, { name: 'counted', tags: { role: 'web:2' }, ...shell('if a | grep x; then b; fi') }),
    put(server, { name: 'newer', defaults: 2027, targets: 1, ...shell('a | b') }),
    put(server, { name: 'join', schedule: '', after: ['counted', 'newer'], targets: 1, ...shell('true') }),
  ];
  server.advance(10 * SECOND_MS);
  assert.equal(machine.job(uids[0] ?? '').job.targets, null);

  upgrade();
  server.lead();
  server.advance(10 * SECOND_MS);

  assert.deepEqual(
    uids.map((uid) => machine.job(uid).job).map((job) => [job.targets, job.pipefail, job.errexit, job.afterMatch]),
    [
      ['all', true, false, 'newest'],
      [null, false, false, 'newest'],
      [1, false, false, 'newest'],
      [1, false, false, 'newest'],
    ],
  );
  assert.deepEqual(
    lines.flatMap((line) => /^these jobs now have (.*), so .*: (.*)$/.exec(line)?.slice(1).join(' - ') ?? []),
    [
      'targets: all - everywhere',
      'pipefail: false - counted, newer',
      'errexit: false - counted',
      'after_match: newest - join',
    ],
  );
  assert.equal(machine.state.get(keys.versions('everywhere')), undefined);
  assert.equal(machine.state.meta.isMigrating, undefined);
  checkState(machine);
});

test('a job that follows a number in default-targets keeps following it', () => {
  const { server, machine, upgrade } = olderCluster(2);
  server.lead();
  const uid = put(server, { name: 'job', ...shell('a | b') });

  upgrade();

  assert.deepEqual([machine.job(uid).job.targets, machine.job(uid).job.pipefail], [null, true]);
});

test('no next time moves, except one that daylight saving time would have skipped', () => {
  const { server, machine, upgrade } = olderCluster();
  server.lead();
  const nextOf = (uid: string) => new Date(machine.state.get(keys.status(uid))?.nextMs ?? 0).toISOString();
  const [interval, nightly, skipped] = ['@every 7h', '30 2 * * *', '30 2 29 3 *'].map((schedule, at) =>
    put(server, { name: `job-${at}`, schedule, timezone: 'Europe/Berlin' }),
  ) as [string, string, string];
  const before = [machine.state.get(keys.status(interval)), nextOf(nightly)];
  assert.match(nextOf(skipped), /^2027-/);

  upgrade();

  assert.deepEqual([machine.state.get(keys.status(interval)), nextOf(nightly)], before);
  assert.deepEqual([machine.job(nightly).job.clockChange, nextOf(skipped)], [RUN_ONCE, '2026-03-29T01:00:00.000Z']);
  checkState(machine);
});

test('a new leader finishes the migration of many jobs, in entries of bounded size', () => {
  const { server, machine, raise } = olderCluster();
  server.lead();
  const uids = Array.from({ length: 450 }, (_, at) => put(server, { name: `job-${at}`, schedule: '@daily' }));
  const migrated = () => uids.filter((uid) => machine.job(uid).job.targets === 'all').length;
  server.refuse = ({ type }) => (type === 'migrate-jobs' && migrated() > 0 ? 'not-leader' : null);
  raise();
  server.advance(10 * SECOND_MS);
  assert.equal(migrated(), 100);

  server.role({ role: 'follower' });
  server.refuse = () => null;
  const refused = server.commands('migrate-jobs').length;
  server.lead();
  server.advance(10 * SECOND_MS);

  assert.equal(migrated(), 450);
  assert.deepEqual(
    server
      .commands('migrate-jobs')
      .slice(refused)
      .map(({ jobs }) => jobs.length),
    [100, 100, 100, 50, 0],
  );
});

test("a queue's schedules start to follow its calendars, and keep their zone, times and payloads", () => {
  const { server, machine, upgrade } = olderCluster();
  const { save, saveMany, calendar, row, name, fireHistory, outageUntil } = scheduledQueue({}, server);
  calendar('fri');
  saveMany(250, { schedule: '0 8 * * *' });
  save([{ key: 'paid', timing: { schedule: '@every 5h' }, change: { payload: '7' }, terms: { priority: 3 } }]);
  put(server, { name, timezone: 'Asia/Tokyo', calendars: ['bank'], onPause: 'hold', targets: 1 });
  const { nextMs, anchorMs } = row('paid');

  upgrade();

  const timing = { schedule: '0 8 * * *', timezone: 'Europe/Berlin', clockChange: RUN_ONCE, inherit: true };
  assert.deepEqual([row('k0').timing, row('k249').timing], [timing, timing]);
  const paid = row('paid');
  assert.deepEqual(
    [paid.nextMs, paid.anchorMs, paid.change, paid.terms],
    [nextMs, anchorMs, { payload: '7' }, { priority: 3 }],
  );
  assert.equal(machine.state.meta.isMigrating, undefined);
  outageUntil('2026-01-03T07:00:30Z');
  assert.deepEqual(fireHistory(), ['skipped:calendar 1 02T07:00', 'ran 1 03T07:00']);
  checkState(machine);
});

test('a schedule that has opted out of inheriting stays so, and gets the DST rule', () => {
  const { server, upgrade } = olderCluster();
  const { saveMany, row } = scheduledQueue({ defaults: 2027 }, server);
  saveMany(1, { schedule: '0 8 * * *' });

  upgrade();

  assert.deepEqual(row().timing, { schedule: '0 8 * * *', clockChange: RUN_ONCE });
});

/** Jitter of scheduled runs. The outcome `open` means that a run was created and has no outcome yet. */
import assert from 'node:assert/strict';
import { test } from '../../../helpers/slow.ts';
import { Machine, MINUTE_MS, makeFinish, NOON_MS, SECOND_MS } from '../../machine.ts';
import { leadingServer, put } from '../../server.ts';

const HOUR_MS = 60 * MINUTE_MS;

test('jitter delays each job by its own constant offset, never past the next scheduled time', () => {
  const server = leadingServer(100);
  const { machine } = server;
  const uids = Array.from({ length: 8 }, (_, n) =>
    put(server, { name: `job-${n}`, schedule: '*/2 * * * *', jitterMs: 60 * MINUTE_MS, catchUp: 'none' }),
  );

  for (let step = 0; step < 7; step += 1) server.advance(MINUTE_MS, ['n1']);

  const delays = uids.map((uid) => {
    const runs = [...machine.rows().values()].filter((row) => row.type === 'run' && row.id.includes(uid));
    const runDelays = runs.map((row) => (row.type === 'run' ? row.createdMs - (row.scheduledAtMs ?? 0) : 0));
    assert.ok(runDelays.length >= 2 && Math.max(...runDelays) - Math.min(...runDelays) <= SECOND_MS, `${runDelays}`);
    return runDelays[0] as number;
  });
  assert.ok(new Set(delays.map((delay) => Math.round(delay / SECOND_MS))).size > 4, `${delays}`);
  assert.ok(Math.max(...delays) <= 2 * MINUTE_MS && Math.max(...delays) > MINUTE_MS, `${delays}`);
  for (const uid of uids) assert.ok(machine.fires(uid).every(({ outcome }) => outcome === 'open' || outcome === 'ran'));
});

test('a job disabled during its jitter delay skips that scheduled time', () => {
  const machine = new Machine();
  const [delayed, due] = [10 * MINUTE_MS, 1].map((jitterMs, index) =>
    machine.put({ name: `job-${index}`, schedule: '@hourly', jitterMs }),
  ) as [string, string];

  machine.nowMs = NOON_MS + 60 * MINUTE_MS + SECOND_MS;
  for (const name of ['job-0', 'job-1']) machine.submit({ type: 'toggle-job', name, disabled: true });

  const outcomesOf = (uid: string) => machine.fires(uid).map(({ outcome, reason }) => `${outcome} ${reason}`);
  assert.deepEqual([outcomesOf(delayed), outcomesOf(due)], [['skipped disabled'], ['open ']]);
});

test('a job edited during its jitter delay still runs when the delay ends', { slow: true }, () => {
  const server = leadingServer();
  const { machine } = server;
  const job = { name: 'job-0', schedule: '@hourly', jitterMs: 30 * MINUTE_MS };
  const uid = put(server, job);
  server.advance(60 * MINUTE_MS - 10 * SECOND_MS, ['n1']);
  const scheduledMs = NOON_MS + 60 * MINUTE_MS;
  while (machine.clock.now() < scheduledMs) server.advance(SECOND_MS, ['n1']);

  put(server, { ...job, concurrency: 'forbid' });
  const before = machine.openRuns(uid).length;
  server.advance(30 * MINUTE_MS, ['n1']);

  const [run, ...others] = machine.openRuns(uid);
  const lateMs = (machine.execution(run?.id ?? '', 0, 1)?.assignedMs ?? 0) - scheduledMs;
  assert.deepEqual([before, others.length, run?.state, run?.scheduledAtMs], [0, 0, 'running', scheduledMs]);
  assert.ok(lateMs > MINUTE_MS && lateMs < 30 * MINUTE_MS, `${lateMs}`);
});

test('a run created by editing a job during its jitter delay can stay queued for hours while writing few log entries', {
  slow: true,
}, () => {
  const server = leadingServer();
  const { machine } = server;
  const job = { schedule: '@hourly', jitterMs: 30 * MINUTE_MS, concurrency: 'queue' } as const;
  const uid = put(server, job);
  const advance = (minutes: number) => server.advance(minutes * MINUTE_MS, ['n1']);
  /** Finishes the running run, and returns its scheduled time in hours after noon. */
  const finishRun = () => {
    const running = machine.openRuns(uid).find(({ state }) => state === 'running');
    server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(`${running?.id}-0-1`, 'succeeded')] });
    advance(30);
    return ((running?.scheduledAtMs ?? 0) - NOON_MS) / HOUR_MS;
  };
  advance(3 * 60);
  put(server, { ...job, concurrency: 'forbid' });
  put(server, job);
  const { appliedIndex } = machine.state.meta;

  advance(5 * 60);

  const entries = machine.state.meta.appliedIndex - appliedIndex;
  assert.ok(entries < 200, `${entries}`);
  assert.deepEqual([finishRun(), finishRun(), finishRun()], [1, 2, 3]);
});

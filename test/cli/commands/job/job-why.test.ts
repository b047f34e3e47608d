/** `job why` explains what happened at a scheduled time. A "fire" is the recorded outcome of such a time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DEFAULT_RETRY } from '../../../../src/jobs/runs/retry.ts';
import { attemptView, jobView, NOW_MS, runView } from '../../../api/fake-backend.ts';
import { serve } from '../../cli.ts';

const RUN = '0-2a-s7';

/** A job in the Berlin time zone that was due at `NOW_MS`, and whose run failed two seconds later. */
async function setupBerlinJob() {
  const { cli, backend } = await serve();
  const view = { ...jobView('a'), zone: 'Europe/Berlin' };
  const run = runView(RUN, { cause: 's', state: 'failed', scheduledAtMs: NOW_MS, finishedMs: NOW_MS + 2_040 });
  const failed = attemptView(`${RUN}-0-1`, { state: 'failed', exitCode: 3, finishedMs: NOW_MS + 2_020 });
  const runDetails = { run, executions: [failed], job: view };
  backend.stored.set('a', view);
  backend.finished.set(RUN, runDetails);
  backend.fires.at = async (_name, atMs) => {
    const times = { previousMs: NOW_MS, nextMs: null, index: 1 };
    const isDue = atMs === null || atMs === NOW_MS;
    return isDue
      ? { atMs: NOW_MS, outcome: 'ran', reason: '', run: runDetails, ...times }
      : { atMs, outcome: 'not-due', reason: '', run: null, ...times };
  };
  return { cli, backend };
}

test("`job why` shows all times in the job's time zone", async () => {
  const { cli } = await setupBerlinJob();

  const { out } = await cli(['job', 'why', 'a'], undefined, { TZ: 'Asia/Tokyo' });

  assert.deepEqual(out.split('\n'), [
    'job a at 2026-11-25T13:00:00+01:00: it ran: failed',
    '  13:00:00.000  fired, 0s after its scheduled time',
    '  13:00:00.000  attempt 1 was sent to alpha',
    '  13:00:00.020  it started on alpha',
    '  13:00:02.020  it ended on alpha after 2s: failed (exit code 3)',
    '  13:00:02.040  the run has ended: failed',
    `  run ${RUN}`,
    '',
  ]);
});

test('`job why` explains that `retries` does not apply to an attempt lost with its node', async () => {
  for (const [changes, expected] of [
    [{ retries: 2 }, 'failed, since a node died; a lost attempt is tried again only with on_lost: retry'],
    [
      { retries: 2, retry: { ...DEFAULT_RETRY } },
      'failed, since a node died; a lost attempt is tried again only if retry.on names lost',
    ],
    [{}, 'failed'],
  ] as const) {
    const { cli, backend } = await setupBerlinJob();
    const view = jobView('a');
    backend.stored.set('a', { ...view, job: { ...view.job, ...changes } });
    const runDetails = backend.finished.get(RUN);
    Object.assign(runDetails?.executions[0] ?? {}, { state: 'lost', exitCode: null });

    const { out } = await cli(['job', 'why', 'a']);

    assert.match(out, new RegExp(`: it ran: ${expected}\n`));
  }
});

test('`job why` accepts each time format that commands print, including a time during a run', async () => {
  const { cli } = await setupBerlinJob();
  const times = ['2026-11-25T13:00:02+01:00', '2026-11-25 12:00:02Z', '2026-11-25T21:00:02+09:00'];

  const results = await Promise.all(times.map((time) => cli(['job', 'why', 'a', ...time.split(' ')])));

  for (const { out } of results)
    assert.match(
      out,
      /^job a at 2026-11-25T13:00:00\+01:00, whose run was active at 2026-11-25T13:00:02\+01:00: it ran/,
    );
});

test('`job why` shows the manual run that was active at an unscheduled time', async () => {
  const { cli, backend } = await setupBerlinJob();
  backend.finished.clear();
  const run = runView('0-2a-h1', { state: 'succeeded' });
  backend.finished.set(run.id, { run, executions: [], job: jobView('a') });

  const during = await cli(['job', 'why', 'a', '2026-11-25T12:00:01Z']);
  const after = await cli(['job', 'why', 'a', '2026-11-25T12:00:05Z']);

  assert.match(
    during.out,
    /run 0-2a-h1, started by hand, was active then: succeeded; its output: carillon run logs 0-2a-h1/,
  );
  assert.match(after.out, /it was not due then; the previous time is 2026-11-25T13:00:00\+01:00\n$/);
});

test('`job why` says when the next attempt of a run begins', async () => {
  const { cli, backend } = await setupBerlinJob();
  const runDetails = backend.finished.get(RUN);
  assert.ok(runDetails);
  const retryingRun = { ...runDetails, run: { ...runDetails.run, state: 'running' as const, finishedMs: null } };
  const adjacentTimes = { previousMs: null, nextMs: null, index: 1 };
  backend.fires.at = async () => ({ atMs: NOW_MS, outcome: 'open', reason: '', run: retryingRun, ...adjacentTimes });
  backend.runs.get = async () => ({ ...retryingRun, nextTryMs: Date.UTC(2199, 10, 25, 12, 0, 30), index: 1 });

  const { out } = await cli(['job', 'why', 'a']);

  assert.match(out, /: attempt 1 ended as failed, and will be retried at 2199-11-25T13:00:30\+01:00\n/);
});

test('`job why` explains what blocks a retry that is due', async () => {
  const { cli, backend } = await setupBerlinJob();
  const runDetails = backend.finished.get(RUN);
  assert.ok(runDetails);
  const change = { node: 'a1' };
  const retryingRun = {
    ...runDetails,
    run: { ...runDetails.run, change, state: 'running' as const, finishedMs: null },
  };
  const adjacentTimes = { previousMs: null, nextMs: null, index: 1 };
  backend.fires.at = async () => ({ atMs: NOW_MS, outcome: 'open', reason: '', run: retryingRun, ...adjacentTimes });
  backend.runs.get = async () => ({ ...retryingRun, nextTryMs: NOW_MS - 60_000, index: 1 });

  const { out } = await cli(['job', 'why', 'a']);

  assert.match(out, /ended as failed, and will be retried; it waits for a free slot on a1, to which it is pinned\n/);
});

test("`job list` uses the terminal's time zone, and single-job commands use the job's time zone", async () => {
  const { cli } = await setupBerlinJob();
  const env = { TZ: 'Asia/Tokyo' };

  const listResult = await cli(['job', 'list'], undefined, env);
  const singleJobResults = await Promise.all(
    ['get', 'executions'].map((command) => cli(['job', command, 'a'], undefined, env)),
  );

  assert.match(listResult.out, /\(2026-11-25T21:02:00\+09:00\)/);
  for (const { out } of singleJobResults) assert.match(out, /\(2026-11-25T13:0\d:00\+01:00\)/);
});

test('given a time without seconds, `job why` finds the run scheduled later in that minute', async () => {
  const { cli, backend } = await setupBerlinJob();
  backend.finished.clear();
  const dueMs = NOW_MS - 30_000;
  backend.fires.at = async (_name, atMs) => {
    const time = { atMs, run: null, previousMs: null, nextMs: dueMs, index: 1 };
    return atMs === dueMs
      ? { ...time, outcome: 'missed', reason: 'no-target' }
      : { ...time, outcome: 'not-due', reason: '' };
  };
  const why = async (time: string) => (await cli(['job', 'why', 'a', `2026-11-25 ${time}`])).out;

  assert.match(await why('12:59'), /12:59:30\+01:00: it did not run/);
  assert.match(await why('12:59:00'), /no record of that time/);
  assert.match(await why('12:58'), /no record of that time/);
});

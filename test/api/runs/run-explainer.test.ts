/**
 * Explanations of why a run is waiting or has failed. `lack` records why no node could take the run,
 * and `telling` is the attempt that best explains its result.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withStarts } from '../../../src/jobs/placement/rate-limit.ts';
import type { Blocker } from '../../../src/jobs/runs/blockers.ts';
import type { RunView } from '../../../src/scheduler/state/model/views.ts';
import { attemptView, jobView, NOW_MS, runView } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';

const PENDING = { state: 'pending', finishedMs: null } as const;
const NO_NODE = { matching: 0, full: 0, drained: 0 };

/** A run of a job with the tag `role=gpu` and the concurrency limit `db`, which another job's run occupies. */
function setupRun(changes: Partial<RunView>) {
  const { call, backend } = setup();
  const view = jobView('load');
  backend.stored.set('load', { ...view, job: { ...view.job, tags: { role: 'gpu' }, limits: { db: 1 } } });
  const run = runView('0-2a-h1', { job: 'load', ...changes });
  const holder = runView('0-2b-h7', { job: 'report', state: 'running', holds: { db: 1 } });
  backend.finished.set(run.id, { run, executions: [], job: null });
  backend.runs.blocker = () => (run.reason === 'limit' ? 'limit' : 'node');
  backend.cluster.storedLimits = () => [{ name: 'db', units: 1, used: run.reason === 'limit' ? 1 : 0 }];
  backend.runs.list = async ({ selector: { states } }) => {
    const listedRun = states?.includes('running') ? holder : run;
    return { items: [{ run: listedRun, nodes: [], startedMs: null, tookMs: null }], next: null, index: 1 };
  };
  backend.fires.at = async (_job, atMs) => {
    const time = { atMs: atMs ?? NOW_MS, outcome: 'open', reason: '', previousMs: null, nextMs: null } as const;
    return { ...time, run: { run, executions: [], job: null }, index: 1 };
  };
  return async () => {
    const [runReply, listReply, why] = await Promise.all(
      ['/v1/runs/0-2a-h1', '/v1/runs', '/v1/jobs/load/why'].map((path) => call('GET', path)),
    );
    return [at(runReply?.json, 'why'), at(listReply?.json, 'items.0.why'), at(why?.json, 'answer')];
  };
}

for (const [what, changes, expected] of [
  ['a tag that no node has', { ...PENDING, lack: NO_NODE }, 'for a node: no node matched the tag role=gpu'],
  ['a shared limit', { ...PENDING, reason: 'limit' }, 'for units of the limit db, held by run 0-2b-h7 of job report'],
] as const) {
  test(`a run that waits for ${what} has the same explanation in the run details, the run list and the /why route`, async () => {
    const get = setupRun(changes);

    assert.deepEqual(await get(), [`waits ${expected}`, `waits ${expected}`, `it waits ${expected}`]);
  });
}

test('a run reports its current reason for waiting as a code and as text, regardless of the reason first recorded', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));
  const run = runView('r1', { ...PENDING, reason: 'overlap', lack: NO_NODE });
  backend.finished.set('r1', { run, executions: [], job: null });
  const explanationFor = async (blocker: Blocker) => {
    backend.runs.blocker = () => blocker;
    const { json } = await call('GET', '/v1/runs/r1');
    return [at(json, 'blocked_by'), at(json, 'why')];
  };

  assert.deepEqual(await explanationFor('paused'), ['paused', 'waits until the pause of its job is over']);
  assert.deepEqual(await explanationFor('disabled'), ['disabled', 'waits until its job is enabled']);
  assert.deepEqual(await explanationFor('slot'), ['slot', 'waits for a node with a free slot']);
});

test('a run blocked by a shared rate limit reports the rate as the reason, even though concurrency slots are free', async () => {
  const { call, backend } = setup();
  const view = jobView('a');
  backend.stored.set('a', { ...view, job: { ...view.job, limits: { mail: 1 } } });
  backend.finished.set('r1', { run: runView('r1', PENDING), executions: [], job: null });
  const mail = { name: 'mail', units: 5, used: 0, rate: { count: 2, perMs: 60_000 } };
  backend.cluster.storedLimits = () => [withStarts(mail, 2, NOW_MS)];
  backend.runs.blocker = () => 'rate';

  const { json } = await call('GET', '/v1/runs/r1');

  assert.equal(at(json, 'why'), 'waits for the rate limit mail, 2/minute');
  assert.deepEqual(at(json, 'awaited_limits'), [{ name: 'mail', rate: '2/minute', holders: [], other_holders: 0 }]);
});

test("a run of a job without concurrency limits is not reported as waiting for other jobs' limits", async () => {
  const { call, backend } = setup();
  backend.cluster.storedLimits = () => [{ name: 'db', units: 1, used: 1 }];
  backend.stored.set('a', jobView('a'));
  backend.finished.set('r1', { run: runView('r1', PENDING), executions: [], job: null });

  assert.equal(at((await call('GET', '/v1/runs/r1')).json, 'why'), 'waits for a node with a free slot');
});

test('a run immediately reports that it is waiting for a worker if none is connected', async () => {
  const { call, backend } = setup();
  const view = jobView('a');
  backend.stored.set('a', { ...view, job: { ...view.job, executor: 'worker' } });
  backend.runs.blocker = () => 'executor';
  backend.finished.set('r1', { run: runView('r1', PENDING), executions: [], job: null });

  const { json } = await call('GET', '/v1/runs/r1');

  assert.equal(at(json, 'why'), 'waits for a node: no worker program was connected for the job');
});

test('a failed run is listed with how its attempt ended and the last line that it printed', async () => {
  const { call, backend } = setup();
  const withOutput = attemptView('r1-0-1', { state: 'failed', exitCode: 3, outputTail: 'dumping\ndisk is full\n' });
  const run = runView('r1', { state: 'failed' });
  backend.listed = { items: [{ run, nodes: ['n1'], startedMs: NOW_MS, tookMs: 5, telling: withOutput }], next: null };

  const { json } = await call('GET', '/v1/runs');

  assert.deepEqual([at(json, 'items.0.why'), at(json, 'items.0.last_line')], ['exit code 3', 'disk is full']);
});

test('a run that ends with a stack trace is listed with its last line and the exception', async () => {
  const { call, backend } = setup();
  const outputTail = 'Error: disk is full\n    at dump (/app/dump.js:3:9)\n';
  const withOutput = attemptView('r1-0-1', { state: 'failed', exitCode: 1, outputTail });
  const run = runView('r1', { state: 'failed' });
  backend.listed = { items: [{ run, nodes: ['n1'], startedMs: NOW_MS, tookMs: 5, telling: withOutput }], next: null };

  const { json } = await call('GET', '/v1/runs');

  assert.equal(at(json, 'items.0.last_line'), 'at dump (/app/dump.js:3:9)');
  assert.equal(at(json, 'items.0.exception'), 'Error: disk is full');
});

test('a failed run is listed with the line that explains its failure, or else its last line', async () => {
  const { call, backend } = setup();
  const outputTail = 'tar: a.tar: Cannot write: No space left on device\ntar: Error is not recoverable: exiting now\n';
  const items = (['failed', 'timed-out'] as const).map((state) => ({
    ...{ run: runView('r1', { state: 'failed' }), nodes: ['n1'], startedMs: NOW_MS, tookMs: 5 },
    telling: attemptView('r1-0-1', { state, exitCode: 2, outputTail }),
  }));
  backend.listed = { items, next: null };

  const { json } = await call('GET', '/v1/runs');

  const [explanation, summary] = outputTail.split('\n');
  assert.deepEqual([at(json, 'items.0.error_line'), at(json, 'items.0.last_line')], [explanation, summary]);
  assert.equal(at(json, 'items.1.error_line'), summary);
});

test('`job why` reports that a run is waiting for its parent jobs, not for a free slot', async () => {
  const { call, backend } = setup();
  const view = jobView('a');
  const load = { job: 'load', run: '0-2b-h1', state: 'succeeded', atMs: NOW_MS + 7_000 } as const;
  backend.stored.set('a', { ...view, job: { ...view.job, after: ['load'] }, arrived: [load] });
  const why = async (changes: Partial<RunView>, assignedMs?: number) => {
    const lack = { matching: 1, full: 0, drained: 0 };
    const run = runView('0-2a-s1', { needsSinceMs: NOW_MS - 60_000, lack, ...changes });
    const executions = assignedMs === undefined ? [] : [attemptView('0-2a-s1-0-1', { assignedMs })];
    const time = { atMs: NOW_MS, outcome: 'ran', reason: '', previousMs: null, nextMs: null } as const;
    backend.fires.at = async () => ({ ...time, run: { run, executions, job: null }, index: 1 });
    const { json } = await call('GET', '/v1/jobs/a/why');
    const steps = (at(json, 'steps') as { text: string }[]).map(({ text }) => text);
    return { answer: String(at(json, 'answer')), waits: steps.filter((text) => text.startsWith('waited')) };
  };

  const missed = await why({ state: 'missed', reason: 'parents' });
  const startedPromptly = await why({ parents: [load] }, NOW_MS + 7_020);
  const waitedForSlot = await why({ parents: [load] }, NOW_MS + 10_000);

  assert.match(missed.answer, /did not finish with the required outcome in time: load$/);
  assert.deepEqual(missed.waits, ['waited 1.5s for load to finish']);
  assert.deepEqual(startedPromptly.waits, ['waited 7.02s for load to finish']);
  assert.equal(waitedForSlot.waits[0], 'waited 7s for load to finish');
  assert.match(waitedForSlot.waits[1] ?? '', /^waited 3s for a node with a free slot/);
});

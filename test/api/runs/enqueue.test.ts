/** The `enqueue` operation, and the cached job against which requests for runs are validated. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hashOfToken } from '../../../src/api/access/token-format.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { COMMAND_ITEMS_MAX } from '../../../src/scheduler/state/model/command.ts';
import type { Submission } from '../../../src/scheduler/state/model/intent.ts';
import type { TokenLimits } from '../../../src/scheduler/state/model/record-rows.ts';
import { jobView, NOW_MS, runView } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';

const TOKEN = `carillon_${'0'.repeat(64)}`;
const RUN = runView('0-2a-hrun0', { state: 'pending' });
const WORKER = { executor: 'worker', executorConfig: {} };

interface Options {
  readonly cached?: Partial<Job>;
  readonly newest?: Partial<Job>;
  readonly limits?: TokenLimits | undefined;
  readonly role?: 'runner' | 'operator';
}

/** The server has cached version 1 of the job `mail`. If `newest` is given, the leader has it as version 2. */
function setupQueue({ cached = {}, newest, limits, role = 'runner' }: Options = {}) {
  const { call, backend } = setup();
  const version = (fields: Partial<Job>, modifiedIndex: number) => {
    const view = jobView('mail');
    return { ...view, job: { ...view.job, ...fields }, modifiedIndex };
  };
  const current = newest === undefined ? version(cached, 1) : version(newest, 2);
  backend.stored.set('mail', current);
  backend.jobs.cached = (name?: string) => (name === 'mail' ? version(cached, 1) : undefined);
  const seen = { reads: 0, versions: [] as unknown[] };
  backend.catchUp = async () => {
    seen.reads += 1;
  };
  backend.submit = async ({ intent }: Submission) => {
    assert.ok(intent.type === 'run-job' || intent.type === 'run-jobs');
    seen.versions.push(intent.checkedIndex);
    if ((intent.checkedIndex ?? current.modifiedIndex) !== current.modifiedIndex)
      return { type: 'refused', code: 'conflict', message: 'changed' };
    if (intent.type === 'run-job') return { type: 'run', job: current, run: RUN };
    return { type: 'runs', batch: '', runs: intent.runs.map(() => ({ type: 'run', run: RUN }) as const) };
  };
  const value = { hash: hashOfToken(TOKEN) ?? '', role, limits: limits ?? {} } as const;
  if (limits !== undefined)
    backend.records.set('a', { type: 'record', name: 'a', value, createdMs: NOW_MS, modifiedMs: NOW_MS });
  const headers = limits === undefined ? {} : { authorization: `Bearer ${TOKEN}` };
  const post = (path: string, body: unknown) => call('POST', path, body, headers);
  return { backend, seen, post, enqueue: (...runs: object[]) => post('/v1/queues/mail/runs', { runs }) };
}

test('each run is accepted or rejected independently, and the response says whether this server is the leader', async () => {
  const { backend, enqueue } = setupQueue();

  const reply = await enqueue({ payload: 1 }, { priority: 99 }, { colour: 'red' });
  backend.isLeader = false;
  const followerReply = await enqueue({});

  assert.equal(reply.status, 202);
  assert.deepEqual(
    ['runs.0.id', 'runs.1.problem.code', 'runs.2.problem.code'].map((path) => at(reply.json, path)),
    [RUN.id, 'invalid', 'invalid'],
  );
  assert.deepEqual([at(reply.json, 'refused'), at(reply.json, 'batch')], [2, undefined]);
  assert.deepEqual([reply.headers['carillon-leader'], followerReply.headers['carillon-leader']], ['true', 'false']);
});

for (const limits of [undefined, { jobs: ['mail'] }]) {
  const titleSuffix = limits === undefined ? '' : ', with a scoped token';

  test(`enqueuing runs does not read the job from storage while the cached job is current${titleSuffix}`, async () => {
    const { seen, post, enqueue } = setupQueue({ limits });

    const replies = [await enqueue({ payload: 1 }), await post('/v1/jobs/mail/run', { payload: 1 })];

    assert.deepEqual(
      replies.map(({ status }) => status),
      [202, 202],
    );
    assert.deepEqual(seen, { reads: 0, versions: [1, 1] });
  });

  test(`a request is validated again if the job has changed${titleSuffix}`, async () => {
    const { seen, enqueue } = setupQueue({ limits, newest: { retries: 2 } });

    const reply = await enqueue({ payload: 1 });

    assert.equal(at(reply.json, 'runs.0.id'), RUN.id);
    assert.deepEqual(seen.versions, [1, undefined]);
    assert.ok(seen.reads > 0);
  });
}

test('a job that has left the scope of a token is refused, although its cached copy is in scope', async () => {
  const team = (name: string) => ({ metadata: { team: name } });
  const { seen, enqueue } = setupQueue({ limits: { labels: { team: 'db' } }, cached: team('db'), newest: team('web') });

  const reply = await enqueue({});

  assert.equal(reply.status, 403);
  assert.deepEqual(seen.versions, [1]);
});

test('a scoped token may enqueue text that looks like a reference to an out-of-scope secret', async () => {
  const { enqueue } = setupQueue({ cached: WORKER, limits: { secrets: ['mine'] }, role: 'operator' });

  const reply = await enqueue({ payload: { password: 'secret:theirs' } });

  assert.equal(at(reply.json, 'runs.0.id'), RUN.id);
});

test('if a later chunk of a bulk enqueue is rejected, the first chunk is not submitted again', async () => {
  const { backend, post } = setupQueue();
  const sizes: number[] = [];
  const accept = backend.submit;
  backend.submit = async (submission: Submission) => {
    const { intent } = submission;
    assert.ok(intent.type === 'run-jobs');
    sizes.push(intent.runs.length);
    return intent.isLast ? { type: 'refused', code: 'conflict', message: 'quarantined' } : accept(submission);
  };
  const runs = Array(COMMAND_ITEMS_MAX + 1).fill({});

  const [bulkReply, queueReply] = [
    await post('/v1/jobs/mail/runs', { runs }),
    await post('/v1/queues/mail/runs', { runs }),
  ];

  assert.deepEqual(sizes, [COMMAND_ITEMS_MAX, 1, COMMAND_ITEMS_MAX, 1]);
  for (const { json } of [bulkReply, queueReply])
    assert.deepEqual(
      ['runs.0.id', `runs.${COMMAND_ITEMS_MAX}.problem.code`, 'refused'].map((path) => at(json, path)),
      [RUN.id, 'conflict', 1],
    );
  assert.match(String(bulkReply.headers['carillon-warning']), /is incomplete/);
});

test('an enqueue request for an unknown job is rejected as a whole', async () => {
  const reply = await setupQueue().post('/v1/queues/other/runs', { runs: [{}] });

  assert.deepEqual([reply.status, at(reply.json, 'code')], [404, 'not-found']);
});

test('a repeated enqueue request returns the original run ID, even after the run was deleted', async () => {
  const { backend, enqueue } = setupQueue();
  const removedRun = { type: 'refused', code: 'not-found', message: 'no longer kept', removedRun: RUN.id } as const;
  backend.submit = async () => ({ type: 'runs', batch: '', runs: [removedRun] });

  assert.deepEqual((await enqueue({})).json, { runs: [{ id: RUN.id }], refused: 0 });
});

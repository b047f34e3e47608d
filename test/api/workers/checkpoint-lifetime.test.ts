/** Who sees a checkpoint, which runs inherit it, and when it is deleted. */
import assert from 'node:assert/strict';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { checkpointFixture, DirectWorker } from './checkpoint-fixture.ts';

const SLOW = { slow: true };
const CURSOR = '{"row":12345678901234567890}';
const LONG_BACKOFF = { retries: 1, retry: { delay: '1h', max_delay: '1h' } };

const RETRIES: readonly (readonly [how: string, path: string, body: object | undefined, resumes: boolean])[] = [
  ['by its ID', 'runs/ID/retry', undefined, true],
  ['with the same payload', 'runs/ID/retry', { payload: { file: 'a.csv' } }, true],
  ['with another payload', 'runs/ID/retry', { payload: { file: 'b.csv' } }, false],
  ['from the start', 'runs/ID/retry?from_start=true', undefined, false],
  ['with the failures of its queue', 'queues/imports/failures/retry?all=true', undefined, true],
  ['by a selector', 'runs/retry?job=imports&all=true', undefined, true],
];

for (const [how, path, body, resumes] of RETRIES)
  test(`a failed run that is retried ${how} ${resumes ? 'resumes' : 'starts afresh'}`, SLOW, async () => {
    const { saved, ok, take, end, rows } = await checkpointFixture();
    const { run } = await saved(CURSOR);

    await ok('POST', `/v1/${path.replace('ID', run)}`, body);

    const retry = await take();
    assert.notEqual(retry.run, run);
    assert.equal(retry.checkpoint, resumes ? CURSOR : undefined);
    await end(retry);
    assert.equal(rows().length, 1, 'only the failed run keeps its checkpoint');
  });

for (const [how, path, body, resumes] of RETRIES.slice(1, 4))
  test(`a retrying run that is retried ${how} ${resumes ? 'resumes' : 'starts afresh'}`, SLOW, async () => {
    const { saved, ok, take } = await checkpointFixture(LONG_BACKOFF);
    const { run } = await saved(CURSOR);

    await ok('POST', `/v1/${path.replace('ID', run)}`, body);

    const next = await take();
    assert.deepEqual([next.run, next.checkpoint], [run, resumes ? CURSOR : undefined]);
  });

test('retries that reach a worker together with new runs each get only their own checkpoint', SLOW, async () => {
  const { saved, enqueue, ok, take } = await checkpointFixture();
  for (const row of [1, 2]) await saved(String(row));
  await ok('POST', '/v1/jobs/imports/pause?hold=true');
  await enqueue();
  await ok('POST', '/v1/queues/imports/failures/retry?all=true');
  await enqueue();

  await ok('POST', '/v1/jobs/imports/resume');

  const tasks = [await take(), await take(), await take(), await take()];
  assert.deepEqual(
    tasks.map(({ checkpoint }) => checkpoint),
    [undefined, '1', '2', undefined],
  );
});

for (const file of ['a.csv', 'b.csv'])
  test(`an update by key to ${file} keeps an inherited checkpoint only for the same payload`, SLOW, async () => {
    const { saved, enqueue, ok, take } = await checkpointFixture();
    const { run } = await saved(CURSOR, undefined, { key: 'ann', payload: { file: 'a.csv' } });
    await ok('POST', '/v1/jobs/imports/pause?hold=true');
    const retry = at(await ok('POST', `/v1/runs/${run}/retry`), 'id');

    assert.equal(await enqueue({ key: 'ann', on_same_key: 'update', payload: { file } }), retry);

    await ok('POST', '/v1/jobs/imports/resume');
    assert.equal((await take()).checkpoint, file === 'a.csv' ? CURSOR : undefined);
  });

test('a cancelled attempt can save until it has ended, and a retry of its run resumes', SLOW, async () => {
  const { saved, save, end, ok, take } = await checkpointFixture();
  const task = await saved('1', null);
  await ok('POST', `/v1/runs/${task.run}/stop?wait=false`);

  assert.equal((await save(task, 2, '2')).status, 200);
  await end(task, { error: 'aborted' });
  await ok('POST', `/v1/runs/${task.run}/retry`);

  assert.equal((await take()).checkpoint, '2');
});

test('the run shows its checkpoint, masked for viewers, and secret references in it stay literal', SLOW, async () => {
  const { saved, ok, call, take, cluster } = await checkpointFixture(LONG_BACKOFF);
  const value = { sealed: 'never opened' };
  const intent = { type: 'set-record', kind: 'secret', name: 'db', value } as const;
  await cluster.settled(cluster.context.backend.submit({ requestId: 'secret', bodyHash: '', intent }));
  const json = `{"row":12345678901234567890,"api_token":"hunter2","note":"\${secret:db} $\${secret:db}"}`;
  const { run } = await saved(json);
  const viewer = { authorization: `Bearer ${at(await ok('POST', '/v1/tokens/viewer', { role: 'viewer' }), 'token')}` };

  const [whole, masked] = [
    await call('GET', `/v1/runs/${run}`),
    await call('GET', `/v1/runs/${run}`, undefined, viewer),
  ];

  assert.ok(whole.text.includes(`"checkpoint":${json}`), whole.text);
  assert.equal(at(masked.json, 'checkpoint.api_token'), '***');
  assert.doesNotMatch(masked.text, /hunter2/);
  await ok('POST', `/v1/runs/${run}/now`);
  assert.equal((await take()).checkpoint, json);
});

test('a viewer does not see a checkpoint that may hold a secret, after an edit or in a retry', SLOW, async () => {
  const { enqueue, take, save, end, ok, call } = await checkpointFixture();
  const viewer = { authorization: `Bearer ${at(await ok('POST', '/v1/tokens/viewer', { role: 'viewer' }), 'token')}` };
  const shown = async (run: unknown) =>
    at((await call('GET', `/v1/runs/${run}`, undefined, viewer)).json, 'checkpoint');
  const run = await enqueue();
  const task = await take();
  await ok('PUT', '/v1/queues/imports', { executor_config: { input: '"$' + '{secret:db}"' } });
  await save(task, 1, '{"next":"https://example.org/bot-hunter2/2"}');
  await end(task, { error: 'down' });
  const before = await shown(run);

  await ok('PUT', '/v1/queues/imports', { executor_config: { input: '"public"' } });
  const retry = at(await ok('POST', `/v1/runs/${run}/retry`), 'id');

  assert.notEqual(retry, run);
  assert.deepEqual([before, await shown(run), await shown(retry)], ['***', '***', '***']);
  assert.match((await call('GET', `/v1/runs/${retry}`)).text, /hunter2/);
});

test('only a token that may work on the job can save, and no save enters the audit log', SLOW, async () => {
  const { saved, save, ok, cluster } = await checkpointFixture();
  const bearer = async (name: string, token: object) => ({
    authorization: `Bearer ${at(await ok('POST', `/v1/tokens/${name}`, token), 'token')}`,
  });
  const [viewer, foreign, own] = [
    await bearer('viewer', { role: 'viewer' }),
    await bearer('foreign', { role: 'runner', jobs: ['other'] }),
    await bearer('own', { role: 'runner', jobs: ['imports'] }),
  ];
  const task = await saved('1', null);
  const { change, run } = cluster.state.meta.audit ?? {};

  const replies = [await save(task, 2, '2', own), await save(task, 3, '3', foreign), await save(task, 4, '4', viewer)];

  assert.deepEqual(
    replies.map(({ status }) => status),
    [200, 403, 403],
  );
  assert.equal(at(await ok('GET', `/v1/runs/${task.run}`), 'checkpoint'), 2);
  assert.deepEqual([cluster.state.meta.audit?.change, cluster.state.meta.audit?.run], [change, run]);
});

test('a checkpoint is deleted with its run, and the attempt of a deleted job cannot save', SLOW, async () => {
  const { saved, save, ok, rows, cluster } = await checkpointFixture();
  await saved('1');
  const running = await saved('2', null);

  await ok('DELETE', '/v1/jobs/imports/executions');
  await cluster.runFor(2_000);
  assert.equal(rows().length, 1);
  await ok('DELETE', '/v1/jobs/imports');

  assert.equal(at((await save(running, 2, '3')).json, 'reason'), 'attempt-ended');
  assert.deepEqual(rows(), []);
});

test('a checkpoint follows a scheduled run that a clock reset renames', SLOW, async () => {
  const { take, save, end, ok, call, cluster } = await checkpointFixture({ schedule: '@daily' });
  const nodes = [cluster.agent, cluster.server];
  cluster.jump(86_400_000);
  const early = await take();
  await save(early, 1, CURSOR);
  await end(early, { error: 'down' });

  for (const node of nodes) cluster.crash(node);
  for (const node of nodes) node.skewMs -= 86_400_000;
  await cluster.resetClock();
  await cluster.start();
  await cluster.runFor(20_000);

  const [{ id } = assert.fail()] = (await ok('GET', '/v1/jobs/imports/runs')) as { id: string }[];
  assert.notEqual(id, early.run);
  await ok('POST', `/v1/runs/${id}/retry`);
  assert.equal((await new DirectWorker(call, 'imports', 'b').take()).checkpoint, CURSOR);
});

test('a request that is repeated to run its failed run again resumes', SLOW, async () => {
  const { call, take, save, end } = await checkpointFixture();
  const send = (query: string) =>
    call('POST', `/v1/jobs/imports/run?wait=false${query}`, { payload: 1 }, { 'Idempotency-Key': 'once' });
  await send('');
  const failed = await take();
  await save(failed, 1, CURSOR);
  await end(failed, { error: 'down' });

  await send(`&again=${failed.run}`);

  assert.equal((await take()).checkpoint, CURSOR);
});

import assert from 'node:assert/strict';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { checkpointFixture } from './checkpoint-fixture.ts';

const RETRIED = { retries: 5, retry: { delay: '1s' } };

test('the next attempt gets the checkpoint as it was written, after a failure, a snooze and a hand-back', async () => {
  const { enqueue, take, end, save, rows } = await checkpointFixture(RETRIED);
  await enqueue();
  let task = await take();
  assert.equal(task.checkpoint, undefined);

  for (const [page, ending] of [{ error: 'down' }, { snooze: '1s' }, { hand_back: 'shutdown' }].entries()) {
    const json = `{"page":${page},"id":12345678901234567890,"price":1.10,"__proto__":"é"}`;
    assert.deepEqual((await save(task, 1, json.replaceAll(',', ' , '))).json, {});
    await end(task, ending);
    task = await take();
    assert.equal(task.checkpoint, json);
  }

  await end(task, { error: 'saved nothing' });
  task = await take();
  assert.match(task.checkpoint ?? '', /"page":2/);
  assert.equal(rows().length, 1);
  await end(task);
  assert.deepEqual(rows(), []);
});

test('a repeated or delayed save has no effect, also after null has deleted the checkpoint', async () => {
  const { enqueue, take, end, save } = await checkpointFixture(RETRIED);
  await enqueue();
  const first = await take();

  for (const [seq, json] of [
    [2, '"new"'],
    [1, '"old"'],
    [2, '"copy"'],
  ] as const)
    assert.equal((await save(first, seq, json)).status, 200);
  await end(first, { error: 'down' });
  const second = await take();
  await save(second, 2, 'null');
  await save(second, 1, '"old"');
  await end(second, { error: 'down' });

  assert.deepEqual([second.checkpoint, (await take()).checkpoint], ['"new"', undefined]);
});

test('an attempt that no longer holds its run, or has another fence, cannot save', async () => {
  const { take, end, save, saved } = await checkpointFixture(RETRIED);
  const first = await saved('1');
  const second = await take();
  await save(second, 1, '2');

  for (const task of [first, { ...second, fence: first.fence }, { ...second, execution: 'none' }]) {
    const { status, json } = await save(task, 9, '"stale"');
    assert.deepEqual([status, at(json, 'code'), at(json, 'reason')], [409, 'conflict', 'attempt-ended']);
  }

  await end(second, { error: 'down' });
  assert.equal((await take()).checkpoint, '2');
});

test('a checkpoint may have 16,384 bytes, and an invalid request changes nothing', async () => {
  const { take, end, save, saved, call } = await checkpointFixture(RETRIED);
  const largest = `"${'é'.repeat(8_191)}"`;
  const task = await saved(largest, null);

  const { execution, fence } = task;
  const refusals = [
    await save(task, 2, largest.replace('"', '"a')),
    await save(task, 2, '['.repeat(2_000) + ']'.repeat(2_000)),
    await save(task, 0, '1'),
    await call('POST', '/v1/work/checkpoint', { execution, fence, seq: 2 }),
    await call('POST', '/v1/work/checkpoint', { execution, seq: 2, checkpoint: 1 }),
  ];

  assert.deepEqual(
    refusals.map(({ status, json }) => `${status} ${at(json, 'errors.0.field')}`),
    ['400 checkpoint', '400 checkpoint', '400 seq', '400 checkpoint', '400 fence'],
  );
  assert.match(refusals[0]?.text ?? '', /16385 bytes.*at most 16384 bytes/);
  await end(task, { error: 'down' });
  assert.equal((await take()).checkpoint, largest);
});

import assert from 'node:assert/strict';
import { test } from '../../helpers/slow.ts';
import { at, type Reply } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

async function setup() {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  return async (fields: object): Promise<Reply> => {
    const body = { name: 'a', command: 'true', ...fields };
    return (await cluster.send([{ method: 'POST', url: '/v1/jobs', body }]))[0] as Reply;
  };
}

test('a job without a schedule is stored as a manual job, and can be saved again', async () => {
  const put = await setup();

  const replies = [await put({}), await put({ schedule: null, owner: 'ann' })];

  for (const { status, json } of replies) assert.deepEqual([status, at(json, 'schedule')], [201, '@manually']);
});

test('a misspelt or empty schedule is still refused', async () => {
  const put = await setup();

  const [misspelt, empty] = [await put({ shedule: '@daily' }), await put({ schedule: '' })];

  assert.deepEqual([misspelt.status, empty.status], [400, 400]);
  assert.match(misspelt.text, /shedule.*allowed: schedule/);
});

test('a replacement cannot stop a job by omitting its trigger, but can with @manually', async () => {
  const put = await setup();
  await put({ name: 'parent' });

  for (const trigger of [{ schedule: '@daily' }, { parent_job: 'parent' }, { nats_subjects: ['orders.new'] }]) {
    assert.equal((await put(trigger)).status, 201);
    const { status, text } = await put({});
    assert.equal(status, 400);
    assert.match(text, /would no longer run automatically.*@manually/);
    assert.equal((await put({ schedule: '@manually' })).status, 201);
  }
});

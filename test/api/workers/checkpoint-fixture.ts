/** A virtual cluster with the queue `imports`, and a worker that speaks the protocol directly. */
import assert from 'node:assert/strict';
import { membersOf, partsOf } from '../../../src/base/json/json-parts.ts';
import { at } from '../http-transport.ts';
import { workflowFixture } from '../workflow-fixture.ts';

export interface TakenTask {
  readonly execution: string;
  readonly run: string;
  readonly fence: number;
  /** As it was written in the response. */
  readonly checkpoint: string | undefined;
}

export async function checkpointFixture(queue: object = {}, level?: number) {
  const fixture = await workflowFixture({ other: {} }, level);
  const { cluster, call, ok } = fixture;
  await ok('PUT', '/v1/queues/imports', { retries: 0, ...queue });
  const worker = { worker: 'a'.repeat(32), jobs: ['imports'], slots: 9, wait: '200ms' };
  const held = new Map<string, object>();
  const received: TakenTask[] = [];
  let place: unknown = null;

  const poll = async (): Promise<void> => {
    const { status, text, json } = await call('POST', '/v1/work', { ...worker, place, runs: [...held.values()] });
    assert.equal(status, 200, text);
    place = at(json, 'place');
    for (const execution of at(json, 'done') as string[]) held.delete(execution);
    for (const written of partsOf(membersOf(text).get('start') ?? '')) {
      const task = { ...JSON.parse(written), checkpoint: membersOf(written).get('checkpoint') } as TakenTask;
      held.set(task.execution, { execution: task.execution });
      received.push(task);
    }
  };
  const pollUntil = async (isDone: () => boolean): Promise<void> => {
    for (let polls = 0; !isDone(); polls += 1) {
      assert.ok(polls < 200, `timed out waiting for ${isDone}`);
      await poll();
    }
  };
  const take = async (): Promise<TakenTask> => {
    await pollUntil(() => received.length > 0);
    return received.shift() as TakenTask;
  };
  const end = async ({ execution }: TakenTask, ending: object = {}): Promise<void> => {
    held.set(execution, { execution, ended: true, ...ending });
    await pollUntil(() => !held.has(execution));
  };
  const enqueue = async (body: object = { payload: { file: 'a.csv' } }) =>
    String(at(await ok('POST', '/v1/jobs/imports/run?wait=false', body), 'run.id'));
  /** `json` is sent as it is written. */
  const save = ({ execution, fence }: TakenTask, seq: number, json: string, headers?: Record<string, string>) => {
    const body = `{"execution":"${execution}","fence":${fence},"seq":${seq},"checkpoint":${json}}`;
    return call('POST', '/v1/work/checkpoint', body, headers);
  };
  /** Enqueues a run, whose first attempt saves `json` and then ends, unless `ending` is null. */
  const saved = async (json: string, ending: object | null = { error: 'down' }, body?: object): Promise<TakenTask> => {
    await enqueue(body);
    const task = await take();
    assert.equal((await save(task, 1, json)).status, 200);
    if (ending !== null) await end(task, ending);
    return task;
  };
  const rows = (): string[] => [...cluster.replica.rows().keys()].filter((key) => key.startsWith('checkpoint/'));
  return { ...fixture, enqueue, take, end, save, saved, rows };
}

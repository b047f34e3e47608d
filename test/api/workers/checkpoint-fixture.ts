/** A worker that speaks the protocol directly, and a virtual cluster with the queue `imports` for it. */
import assert from 'node:assert/strict';
import { membersOf, partsOf } from '../../../src/base/json/json-parts.ts';
import { at, type Reply } from '../http-transport.ts';
import { workflowFixture } from '../workflow-fixture.ts';

export interface TakenTask {
  readonly execution: string;
  readonly run: string;
  readonly fence: number;
  /** As it was written in the response. */
  readonly checkpoint: string | undefined;
}

type Call = (method: string, url: string, body?: unknown, headers?: Record<string, string>) => Promise<Reply>;

export class DirectWorker {
  readonly #call: Call;
  readonly #identity: object;
  readonly #held = new Map<string, object>();
  readonly #received: TakenTask[] = [];
  #place: unknown = null;

  /** `digit` makes up its ID. */
  constructor(call: Call, job: string, digit = 'a') {
    this.#call = call;
    this.#identity = { worker: digit.repeat(32), jobs: [job], slots: 9, wait: '200ms' };
  }

  readonly take = async (): Promise<TakenTask> => {
    await this.#pollUntil(() => this.#received.length > 0);
    return this.#received.shift() as TakenTask;
  };

  readonly end = async ({ execution }: TakenTask, ending: object = {}): Promise<void> => {
    this.#held.set(execution, { execution, ended: true, ...ending });
    await this.#pollUntil(() => !this.#held.has(execution));
  };

  /** `json` is sent as it is written. */
  readonly save = ({ execution, fence }: TakenTask, seq: number, json: string, headers?: Record<string, string>) => {
    const body = `{"execution":"${execution}","fence":${fence},"seq":${seq},"checkpoint":${json}}`;
    return this.#call('POST', '/v1/work/checkpoint', body, headers);
  };

  async #pollUntil(isDone: () => boolean): Promise<void> {
    for (let polls = 0; !isDone(); polls += 1) {
      assert.ok(polls < 200, `timed out waiting for ${isDone}`);
      const body = { ...this.#identity, place: this.#place, runs: [...this.#held.values()] };
      const { status, text, json } = await this.#call('POST', '/v1/work', body);
      assert.equal(status, 200, text);
      this.#place = at(json, 'place');
      for (const execution of at(json, 'done') as string[]) this.#held.delete(execution);
      for (const written of partsOf(membersOf(text).get('start') ?? '')) {
        const task = { ...JSON.parse(written), checkpoint: membersOf(written).get('checkpoint') } as TakenTask;
        this.#held.set(task.execution, { execution: task.execution });
        this.#received.push(task);
      }
    }
  }
}

export async function checkpointFixture(queue: object = {}) {
  const fixture = await workflowFixture({ other: {} });
  const { cluster, call, ok } = fixture;
  await ok('PUT', '/v1/queues/imports', { retries: 0, ...queue });
  const { take, end, save } = new DirectWorker(call, 'imports');
  const enqueue = async (body: object = { payload: { file: 'a.csv' } }) =>
    String(at(await ok('POST', '/v1/jobs/imports/run?wait=false', body), 'run.id'));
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

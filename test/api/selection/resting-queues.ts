/** Three queues with runs in each phase, and a model of those runs that is built without reading them back. */
import assert from 'node:assert/strict';
import type { CountedRuns, FoundRuns } from '../../../src/api/selection/schemas.ts';
import type { Random } from '../../../src/base/random.ts';
import type { AttemptSpec, Executor } from '../../../src/executors/executor.ts';
import { pick } from '../../helpers/seed.ts';
import { SimExecutor } from '../../sim/runtime/sim-executor.ts';
import { at } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

export type Fields = Readonly<Record<string, string>>;

export interface ModelRun {
  readonly id: string;
  readonly isOld: boolean;
  readonly text: string;
  /** By the names that `by` takes. `group` is the error. */
  readonly values: Readonly<Record<string, string | undefined>>;
}

export const ERRORS = ['declined', 'unreachable'];

/** A word in a run's payload decides its outcome: one of `ERRORS` fails, `endless` keeps running, and others succeed. */
export async function startQueues() {
  const attempts: { readonly run: string; readonly node: string }[] = [];
  const cluster: VirtualCluster = new VirtualCluster(1, {
    slots: 50,
    executors: {
      executorKinds: ['shell'],
      executor(node, { main: { clock } }): Executor {
        const inner = new SimExecutor({
          clock,
          onStart({ run, config }) {
            attempts.push({ run, node: node === cluster.server ? 's1' : 'a1' });
            return {
              runMs: payloadOf(config).includes('endless') ? 1e9 : 0,
              outcome: 'succeeded',
              outputBytes: 0,
            };
          },
        });
        return {
          start(task, onResult) {
            const reason = ERRORS.find((error) => payloadOf(task.config).includes(error));
            const own = reason
              ? ({ outcome: 'failed', reason, exitCode: null } as const)
              : { result: '{"receipt":"paid","env":{"TOKEN":"swordfish"}}' };
            inner.start(task, (ending) => onResult(ending.outcome === 'cancelled' ? ending : { ...ending, ...own }));
          },
          cancel: (execution) => inner.cancel(execution, 0),
          close: () => inner.close(),
        };
      },
    },
  });
  await cluster.start();
  const call = async (method: string, url: string, body?: unknown, token = '') => {
    const [reply] = await cluster.send([
      { method, url, body, headers: token ? { authorization: `Bearer ${token}` } : {} },
    ]);
    assert.ok(reply !== undefined && reply.status < 300, `${reply?.status} ${reply?.text}`);
    return reply.json;
  };
  const follow = async <Page>(method: string, path: string, fields: Fields, token = ''): Promise<Page[]> => {
    const pages: Page[] = [];
    for (let cursor: unknown; cursor !== null; cursor = at(pages.at(-1), 'next')) {
      const query = new URLSearchParams({ ...fields, ...(typeof cursor === 'string' && { cursor }) });
      pages.push((await call(method, `${path}?${query}`, undefined, token)) as Page);
    }
    return pages;
  };
  const shell = { command: 'send', timezone: 'Asia/Kolkata', retries: 0, retry: { delay: '1h' } };
  await call('PUT', '/v1/queues/mail', { ...shell, metadata: { team: 'web' } });
  // The failures of `sms` leave its history, and `video` has no worker.
  await call('PUT', '/v1/queues/sms', {
    ...shell,
    metadata: { team: 'app' },
    keep_runs: 1,
    keep_results_for: '0s',
    keep_failures_for: '1d',
  });
  await call('PUT', '/v1/queues/video', { metadata: { team: 'web' } });
  return {
    cluster,
    attempts,
    call,
    follow,
    find: async (fields: Fields, token = '') =>
      (await follow<FoundRuns>('GET', '/v1/runs/find', fields, token)).flatMap(({ items }) => items),
    count: (fields: Fields, token = '') => follow<CountedRuns>('GET', '/v1/runs/count', fields, token),
    token: async (name: string, permissions: object, admin = '') =>
      String(at(await call('POST', `/v1/tokens/${name}`, permissions, admin), 'token')),
    async enqueue(job: string, runs: readonly object[]) {
      const response = await call('POST', `/v1/jobs/${job}/runs`, { runs });
      const ids = (at(response, 'runs') as readonly { id: string }[]).map(({ id }) => id);
      assert.equal(new Set(ids.filter(Boolean)).size, runs.length, JSON.stringify(response));
      return { ids, batch: String(at(response, 'batch')) };
    },
  };
}

function payloadOf(config: AttemptSpec['config']): string {
  return Buffer.from(String(config['payload'] ?? ''), 'base64').toString();
}

export type Queues = Awaited<ReturnType<typeof startQueues>>;

const PHASES = {
  mail: ['succeeded', 'failed', 'retrying', 'running', 'waiting', 'delayed'],
  sms: ['failed', 'failed', 'retrying', 'waiting'],
  video: ['waiting', 'waiting', 'waiting', 'delayed'],
};

/** Enqueues two waves of random runs. `betweenMs` separates them. */
export async function fillQueues(queues: Queues, random: Random): Promise<{ model: ModelRun[]; betweenMs: number }> {
  const { cluster, attempts, enqueue } = queues;
  const model: ModelRun[] = [];
  let betweenMs = 0;
  for (const isOld of [true, false]) {
    betweenMs = cluster.nowMs - 1;
    for (const [job, phases] of Object.entries(PHASES)) {
      const runs = Array.from({ length: 10 }, (_, index) => {
        const holdsKey = isOld && index === 0 && job !== 'video';
        return drawRun(random, job, holdsKey ? 'running' : pick(random, phases), `k${Number(isOld)}${index}`, holdsKey);
      });
      const { ids, batch } = await enqueue(
        job,
        runs.map(({ request }) => request),
      );
      await cluster.runFor(500);
      for (const [index, { values, text }] of runs.entries()) {
        const id = ids[index] as string;
        model.push({
          id,
          isOld,
          text,
          values: { ...values, batch, node: attempts.find(({ run }) => run === id)?.node },
        });
      }
    }
  }
  return { model, betweenMs };
}

function drawRun(random: Random, job: string, phase: string, ownKey: string, holdsKey: boolean) {
  const group = phase === 'failed' || phase === 'retrying' ? pick(random, ERRORS) : undefined;
  const isBlocked = phase === 'waiting' && job !== 'video';
  const mayShareKey = job === 'video' || phase === 'succeeded' || phase === 'failed';
  const concurrency_key =
    holdsKey || isBlocked ? 'busy' : pick(random, [undefined, ...(mayShareKey ? ['c1', 'c2'] : [])]);
  const [key, tenant] = [pick(random, [undefined, ownKey]), pick(random, [undefined, 'acme', 'globex'])];
  const payload = `${pick(random, ['apple', 'plum'])} ${group ?? (phase === 'succeeded' ? '' : 'endless')}`;
  // The model identifies an error group by its error alone, so each error has one type.
  const type = group === undefined ? pick(random, [undefined, 'send', 'Send']) : { declined: 'send' }[group];
  const request = {
    ...{ payload, type, key, concurrency_key },
    ...(tenant && { headers: { [pick(random, ['tenant', 'Tenant'])]: tenant } }),
    ...(phase === 'delayed' && { delay: '1h' }),
    ...(phase === 'retrying' && { retries: 1 }),
  };
  const team = job === 'sms' ? 'app' : 'web';
  return {
    request,
    text: [payload, key, concurrency_key, tenant, phase === 'succeeded' ? 'paid' : ''].join(' '),
    values: { job, phase, type, key, concurrency_key, group, 'header:tenant': tenant, 'label:team': team },
  };
}

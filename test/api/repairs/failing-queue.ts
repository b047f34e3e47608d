/** The queue `mail` on a virtual cluster, for tests of repairs. */
import assert from 'node:assert/strict';
import type { AttemptSpec } from '../../../src/executors/executor.ts';
import { startWithPast } from '../../helpers/cluster-past.ts';
import { at, type Reply } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

/** Every attempt fails. */
export async function setup(fields: object = {}) {
  const cluster = new VirtualCluster(1);
  const tasks: AttemptSpec[] = [];
  cluster.fateOf = (task) => {
    tasks.push(task);
    return { runMs: 0, outcome: 'failed', outputBytes: 0 };
  };
  await startWithPast(cluster);
  const call = async (method: string, url: string, body?: unknown, headers: Record<string, string> = {}) =>
    (await cluster.send([{ method, url, body, headers }]))[0] as Reply;
  const post = (url: string, body?: unknown, headers?: Record<string, string>) => call('POST', url, body, headers);
  const get = async (url: string, path: string) => at((await call('GET', url)).json, path);
  const settle = () => cluster.runFor(10_000);
  const enqueue = async (...runs: readonly object[]): Promise<readonly string[]> => {
    const { json } = await post('/v1/jobs/mail/runs', { runs });
    await settle();
    return (at(json, 'runs') as readonly { id: string }[]).map(({ id }) => id);
  };
  const token = async (name: string, permissions: object) => ({
    authorization: `Bearer ${at((await post(`/v1/tokens/${name}`, permissions)).json, 'token')}`,
  });
  const executor = 'executor' in fields ? {} : { command: 'send' };
  const put = await call('PUT', '/v1/queues/mail', {
    ...executor,
    timezone: 'Asia/Tokyo',
    retries: 0,
    retry: { delay: '1h' },
    ...fields,
  });
  assert.equal(put.status, 200, put.text);
  const started = () => tasks.map(({ execution }) => execution.replace(/-\d+-\d+$/, ''));
  return { cluster, call, post, get, settle, enqueue, token, started };
}

export function makeRuns(count: number, run: (index: number) => object): readonly object[] {
  return Array.from({ length: count }, (_, index) => run(index));
}

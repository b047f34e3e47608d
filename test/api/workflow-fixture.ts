/** A virtual cluster for tests of workflow runs. Attempts succeed after 10 ms, unless their job is `failing` or `slow`. */
import assert from 'node:assert/strict';
import type { WholeWorkflowRun, WorkflowRun } from '../../src/api/workflows/schemas.ts';
import { startWithPast } from '../helpers/cluster-past.ts';
import { at, type Reply } from './http-transport.ts';
import { VirtualCluster } from './virtual-cluster.ts';

export const DIAMOND = { a: {}, b: { after: 'a' }, c: { after: 'a' }, d: { after: 'b, c' } };

export function documentsOf(jobs: Record<string, object>) {
  return Object.entries(jobs).map(([name, fields]) => ({
    ...{ name, command: 'true', targets: 1, timezone: 'Asia/Tokyo' },
    ...('after' in fields ? {} : { schedule: '@manually' }),
    ...fields,
  }));
}

export async function workflowFixture(jobs: Record<string, object>, level?: number) {
  const cluster = new VirtualCluster(1);
  if (level !== undefined) {
    cluster.server.knownLevel = level;
    cluster.replica.startAtLevel(level);
  }
  const [failing, slow] = [new Set<string>(), new Set<string>()];
  cluster.fateOf = ({ job }) => ({
    runMs: slow.has(job) ? 20_000 : 10,
    outcome: failing.has(job) ? 'failed' : 'succeeded',
    outputBytes: 0,
  });
  await startWithPast(cluster);
  const call = async (method: string, url: string, body?: unknown, headers: Record<string, string> = {}) =>
    (await cluster.send([{ method, url, body, headers }]))[0] as Reply;
  /** Sends a request that must succeed, and returns the response body. */
  const ok = async (method: string, url: string, body?: unknown) => {
    const { status, text, json } = await call(method, url, body);
    assert.ok(status < 300, text);
    return json;
  };
  /** Returns the warnings, by job. */
  const put = async (definitions: Record<string, object>, route = 'PUT /v1/jobs') => {
    const [method = '', url = ''] = route.split(' ');
    const responses = (await ok(method, url, documentsOf(definitions))) as {
      name: string;
      outcome: string;
      warnings?: string[];
    }[];
    for (const response of responses) assert.notEqual(response.outcome, 'refused', JSON.stringify(response));
    return Object.fromEntries(
      responses.flatMap(({ name, warnings }) => (warnings ? [[name, warnings.join('; ')]] : [])),
    );
  };
  const start = async (job: string, body?: object) =>
    String(at(await ok('POST', `/v1/jobs/${job}/run?wait=false`, body), 'run.workflow'));
  const get = async (id: string, query = '') => (await ok('GET', `/v1/workflows/${id}?${query}`)) as WholeWorkflowRun;
  /** Waits until the workflow run has finished, or for two seconds. */
  const run = async (job: string, body?: object) => get(await start(job, body), 'wait=2s');
  const list = async (query = '') =>
    (await ok('GET', `/v1/workflows?${query}`)) as { items: WorkflowRun[]; next: string | null };
  await put(jobs);
  return { cluster, failing, slow, call, ok, put, start, get, run, list };
}

export function statesOf({ steps }: Pick<WholeWorkflowRun, 'steps'>): string {
  return steps.map(({ job, state }) => `${job} ${state}`).join(', ');
}

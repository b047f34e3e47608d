/** What `carillon doctor` and the run commands say about jobs that a 2026 default affects, on real nodes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Diagnosis } from '../../src/api/doctor/schemas.ts';
import { Cluster } from '../helpers/cluster.ts';
import { carillon } from '../helpers/dev-node.ts';

test('doctor warns about jobs that a default has affected, until they are fixed', async (context) => {
  const cluster = await Cluster.start({ servers: 1, agents: { a1: 'role=web', a2: 'role=web' } });
  context.after(() => cluster.close());
  const { url, call } = cluster.anyServer;
  const request = (path: string, options: object = {}): object => ({
    ...{ targets: 1, executor: 'http' },
    executor_config: { method: 'GET', url: url + path, ...options },
  });
  const shell = { command: 'true', tags: { role: 'web' } };
  const put = async (jobs: Readonly<Record<string, object>>): Promise<void> => {
    for (const [name, job] of Object.entries(jobs))
      await cluster.call('POST', '/v1/jobs', { body: { name, schedule: '@manually', ...job }, status: 201 });
  };
  const findings = async (): Promise<readonly string[]> =>
    (JSON.parse((await call('GET', '/v1/doctor')).text) as Diagnosis).findings
      .filter(({ check, advice }) => check === 'defaults' && advice !== null)
      .map(({ status, detail }) => `${status}, ${detail.replace(/ \(.*\)/, '')}`);
  const missing = request('/v1/jobs/none');
  const counted = { ...shell, tags: { role: 'web:2' } };
  const jobs = { ping: missing, poll: missing, healthy: request('/livez'), dump: shell, sweep: shell, counted };
  await put(jobs);
  assert.deepEqual(await findings(), []);

  for (const name of Object.keys(jobs)) assert.ok((await call('POST', `/v1/jobs/${name}/run`)).status < 300);
  const ran = await carillon(['job', 'run', 'ping'], { CARILLON_URL: url });

  assert.match(ran.error, /succeeded: status 404 counted as success/);
  assert.deepEqual(await findings(), [
    'ok, an error status counted as success: ping, poll',
    'ok, the latest run used several nodes: dump, sweep',
  ]);
  await put({ ping: { ...missing, defaults: 2027 }, poll: request('/v1/jobs/none', { expectCode: '404' }) });
  await put({ dump: { ...shell, defaults: 2027 }, sweep: { ...shell, targets: 'all' } });
  assert.deepEqual(await findings(), []);
});

/** The chart looks up the deployed rollout order, which needs a real API server. No pod runs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { installChart } from './chart.ts';
import { startKubernetes } from './kubernetes-cluster.ts';

interface Deployment {
  readonly spec: { readonly strategy: { readonly rollingUpdate: { readonly maxSurge: number | string } } };
}

test('a Helm upgrade keeps the order in which agents are replaced', async (t) => {
  const cluster = await startKubernetes();
  t.after(() => cluster.stop());
  const path = '/apis/apps/v1/namespaces/shop/deployments/carillon-agent';
  const deployed: (number | string)[] = [];

  for (const surge of [undefined, undefined, true, undefined]) {
    await installChart(cluster, 'shop', { agents: { surge, nodeSelector: { pool: 'none' } } });
    deployed.push((await cluster.api.call<Deployment>('GET', path)).spec.strategy.rollingUpdate.maxSurge);
  }

  assert.deepEqual(deployed, [0, 0, '25%', '25%']);
});

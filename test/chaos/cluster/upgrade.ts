/** A rolling upgrade as the manual describes it, while the load and the faults continue. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Api } from '../workload/api.ts';
import type { ChaosCluster } from './chaos-cluster.ts';
import { call } from './http.ts';
import { until } from './wait.ts';

export async function upgrade(cluster: ChaosCluster, admin: Api, build: string): Promise<void> {
  for (const node of cluster.nodes) {
    await until(`${node.name} has no fault`, async () => {
      if (node.fault === null && node.isUp) node.fault = 'upgrade';
      return node.fault === 'upgrade';
    });
    await node.kill('SIGTERM');
    node.build = build;
    if (!node.isUp) node.start();
    if (node.spec.kind === 'server')
      await until(`${node.name} is ready`, async () => (await call(node, 'GET', '/readyz'))?.status === 200);
    node.fault = null;
  }
  await untilNewestLevel(admin, build);
}

export async function untilNewestLevel(admin: Api, build: string): Promise<void> {
  // The API reports only the cluster's current level.
  const { KNOWN_LEVEL } = await import(
    pathToFileURL(join(build, 'dist/src/scheduler/state/model/feature-level.js')).href
  );
  await until(
    `the cluster has feature level ${KNOWN_LEVEL}`,
    async () => (await admin.read<{ feature_level: number }>('/v1/cluster')).feature_level === KNOWN_LEVEL,
  );
}

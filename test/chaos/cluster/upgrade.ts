/** A rolling upgrade or rollback as the manual describes it, while the load and the faults continue. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Api } from '../workload/api.ts';
import { call } from './http.ts';
import type { NodeProcess } from './node-process.ts';
import { until } from './wait.ts';

export async function restartWith(nodes: readonly NodeProcess[], build: string): Promise<void> {
  for (const node of nodes) {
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
}

export async function untilNewestLevel(admin: Api, build: string): Promise<void> {
  const level = await knownLevelOf(build);
  await until(
    `the cluster has feature level ${level}`,
    async () => (await admin.read<{ feature_level: number }>('/v1/cluster')).feature_level === level,
  );
}

/** The API reports only the cluster's current level. */
export async function knownLevelOf(build: string): Promise<number> {
  return (await import(pathToFileURL(join(build, 'dist/src/scheduler/state/model/feature-level.js')).href)).KNOWN_LEVEL;
}

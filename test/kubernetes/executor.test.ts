/** The `kubernetes` executor against a real API server, with exactly the chart's permissions. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { type DevNode, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { installChart } from './chart.ts';
import type { Metadata } from './kubernetes-api.ts';
import { type KubernetesCluster, startKubernetes } from './kubernetes-cluster.ts';

let cluster: KubernetesCluster;
let node: DevNode;
before(async () => {
  cluster = await startKubernetes();
  await installChart(cluster, 'shop', {
    // Without servers, the setup Job would never finish.
    encryption: 'off',
    kubernetesJobs: { enabled: true },
    servers: { replicas: 0 },
    agents: { replicas: 0 },
  });
  const kubeconfig = join(await temporaryDirectory(), 'kubeconfig');
  await writeFile(kubeconfig, cluster.api.as(await cluster.api.tokenOf('shop', 'carillon')).kubeconfig('shop'));
  node = await startDevNode({ environment: { KUBECONFIG: kubeconfig } });
});
after(async () => {
  await node.stop();
  await cluster.stop();
});

interface List {
  readonly items: readonly { readonly metadata: Metadata }[];
}

/** Returns the remaining Jobs and pods. */
async function remainingObjects(): Promise<readonly string[]> {
  const paths = ['/apis/batch/v1/namespaces/shop/jobs', '/api/v1/namespaces/shop/pods'];
  const lists = await Promise.all(paths.map((path) => cluster.api.call<List>('GET', path)));
  return lists.flatMap(({ items }) => items.map(({ metadata }) => metadata.name));
}

async function createAndRun(job: string, config: Readonly<Record<string, string>>, ...flags: readonly string[]) {
  const args = Object.entries(config).flatMap(([name, value]) => ['--executor-config', `${name}=${value}`]);
  const put = ['job', 'put', '--name', job, '--schedule', '@manually', '--executor', 'kubernetes', ...args, ...flags];
  const { code, error } = await node.cli(...put);
  assert.equal(code, 0, error);
  return node.cli('job', 'run', job);
}

test("a run gets its Job's output and exit code, and the Job is then deleted", async () => {
  const run = await createAndRun('vacuum', {
    image: 'busybox',
    command: `sh -c 'echo "$CARILLON_JOB $A"; exit 3'`,
    env: 'A=b',
  });

  assert.deepEqual([run.code, run.out.split('\n')[0]], [3, 'vacuum b'], run.error);
  await until('all Jobs and pods are deleted', async () =>
    (await remainingObjects()).length === 0 ? true : undefined,
  );
});

test('cancelling a run deletes its Job and pods', async () => {
  const runResult = createAndRun('endless', { image: 'busybox', command: 'sleep 600' });
  await until('the pod is running', async () => ((await remainingObjects()).length === 2 ? true : undefined));

  const stopped = await node.cli('job', 'stop', 'endless');

  assert.equal(stopped.code, 0, stopped.error);
  assert.notEqual((await runResult).code, 0);
  await until('all Jobs and pods are deleted', async () =>
    (await remainingObjects()).length === 0 ? true : undefined,
  );
});

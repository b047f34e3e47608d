/** Obstacles are conditions that keep a pod from starting, such as a failed image pull or a quota. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { AttemptFailure } from '../../../../src/executors/attempt-failure.ts';
import type { KubernetesOptions } from '../../../../src/executors/clients/kubernetes/kubernetes-job.ts';
import type { Job, Pod } from '../../../../src/executors/clients/kubernetes/kubernetes-status.ts';
import type { KubernetesApi } from '../../../../src/executors/clients/kubernetes/system-kubernetes-api.ts';
import { Obstacles } from '../../../../src/executors/clients/kubernetes/system-kubernetes-obstacles.ts';
import { run as runClient } from '../../../../src/executors/clients/kubernetes-client.ts';
import { blockedStop, timeLimitStop } from '../../../../src/executors/endings.ts';
import { readOptions } from '../../../../src/jobs/executor-kinds/read-options.ts';
import { describeEnding } from '../../../../src/jobs/runs/describe-outcome.ts';
import { run, textOf } from '../../running.ts';
import { KubernetesWorld, outputOf } from './world.ts';

const world = new KubernetesWorld();
const { cluster } = world;
before(() => world.start());
after(() => world.close());

// https://kubernetes.io/docs/concepts/containers/images/#imagepullbackoff
test('a missing image fails the attempt immediately, even for an init container', async () => {
  const init = { initContainers: [{ name: 'first', image: 'missing' }] };
  for (const [task, container] of [
    [world.inShell('true', { image: 'missing' }), 'job'],
    [world.byManifest('true', init), 'first'],
  ] as const) {
    const { outcome, reason } = await run(world.node, task);

    assert.equal(outcome, 'failed');
    assert.match(reason, new RegExp(`^container ${container}: (ErrImagePull|ImagePullBackOff): .*not found$`));
  }
});

test('a temporary registry outage delays a Job without failing it', async () => {
  const node = world.node;
  const task = world.inShell('echo done', { image: 'busy' });
  const completion = run(node, task);
  await outputOf(node, task, '503 Service Unavailable');

  cluster.kubelet.fixedImages.add('busy');
  const result = await completion;

  assert.equal(result.outcome, 'succeeded');
  assert.match(textOf(result), /^carillon: the Job waits: container job: .*\ndone\n$/s);
});

test('a pod that cannot start fails only after being blocked continuously for too long', async (context) => {
  let nowMs = 0;
  context.mock.method(performance, 'now', () => nowMs);
  const metadata = { name: 'a', uid: '1' };
  const job: Job = { metadata, spec: { template: { spec: { containers: [{ name: 'job' }] } } } };
  const api = { ask: async () => ({ items: [] }) } as unknown as KubernetesApi;
  const obstacles = new Obstacles(api, 'default', () => {}, 60_000);
  const checkAt = (atMs: number, reason: string) => {
    nowMs = atMs;
    const pod: Pod = { metadata, status: { containerStatuses: [{ name: 'job', state: { waiting: { reason } } }] } };
    return obstacles.check(job, [pod]);
  };

  await checkAt(0, 'ErrImagePull');
  await checkAt(50_000, 'ContainerCreating');
  await checkAt(70_000, 'ErrImagePull');
  await checkAt(129_999, 'ImagePullBackOff');

  await assert.rejects(checkAt(130_000, 'ImagePullBackOff'), { reason: 'container job: ImagePullBackOff' });
});

// https://kubernetes.io/docs/concepts/scheduling-eviction/assign-pod-node/
test('a Job that is still unschedulable at its timeout reports the reason', async () => {
  const task = world.byManifest('true', { nodeSelector: { disk: 'fast' } });
  const parsed = readOptions('kubernetes', task.config);
  assert.ok(parsed.type === 'options');
  const stop = new AbortController();
  // Abort as the timeout would.
  const write = (text: string): void => (text.includes('Unschedulable') ? stop.abort() : undefined);
  const ids = { execution: task.execution, messageId: '' };
  const context = { call: task, headers: {}, ...ids, signal: stop.signal, log: () => {}, progress: () => {}, write };

  const failure: unknown = await runClient(parsed.options as KubernetesOptions, context).catch(
    (error: unknown) => error,
  );

  assert.ok(failure instanceof AttemptFailure);
  assert.match(failure.reason, /^Unschedulable: 0\/1 nodes are available: /);
  const reason = blockedStop(timeLimitStop(2_000), failure.reason).reason;
  const description = describeEnding({ outcome: 'timed-out', reason, exit_code: null, signal: null });
  assert.match(description, /^timed out: Unschedulable: 0\/1 nodes/);
});

// https://kubernetes.io/docs/concepts/policy/resource-quotas/
test('a quota that blocks pod creation is reported in the output', async (context) => {
  context.after(() => (cluster.controllers.quota = ''));
  cluster.controllers.quota = 'exceeded quota: pods=1';
  const node = world.node;
  const task = world.inShell('true');
  const completion = run(node, task);

  await outputOf(node, task, 'carillon: the Job waits: FailedCreate: Error creating: pods');

  node.cancel(task.execution, 1_000);
  await completion;
});

// https://kubernetes.io/docs/concepts/scheduling-eviction/node-pressure-eviction/
test('an evicted pod fails with the eviction as its reason, not its exit code', async () => {
  const task = world.inShell('sleep 300');
  const completion = run(world.node, task);

  cluster.kubelet.evict(await world.running(task), 'Evicted', 'The node was low on resource: memory. ');
  const { outcome, reason } = await completion;

  assert.deepEqual([outcome, reason], ['failed', 'Evicted: The node was low on resource: memory.']);
});

test('a manifest that is not a Job or CronJob is rejected on save', () => {
  for (const manifest of ['apiVersion: v1\nkind: Pod\n', '{ "kind": "Pod" }']) {
    const parsed = readOptions('kubernetes', { manifest });

    assert.deepEqual(parsed.type === 'faults' && parsed.faults.map(({ message, allowed }) => [message, allowed]), [
      ['is a Pod', 'a Job or a CronJob'],
    ]);
  }
});

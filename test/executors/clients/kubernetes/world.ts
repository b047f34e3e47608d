import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RemoteWorkExecutor, removeByClient } from '../../../../src/executors/clients/common/remote-work-executor.ts';
import { OWNER_VARIABLE } from '../../../../src/executors/clients/container/container-labels.ts';
import type { AttemptSpec } from '../../../../src/executors/executor.ts';
import type { Json } from '../../../../src/jobs/job.ts';
import { until } from '../../../helpers/dev-node.ts';
import { newClients, taskOf } from '../../running.ts';
import { FakeKubernetes } from './fake/api-server.ts';
import type { KubeObject } from './fake/objects.ts';

/** A fake Kubernetes cluster, its kubeconfig, and Carillon nodes that use it. */
export class KubernetesWorld {
  readonly cluster = new FakeKubernetes();
  readonly directory = mkdtempSync(join(tmpdir(), 'carillon-kubernetes-'));
  readonly kubeconfig = join(this.directory, 'config');
  readonly #nodes: RemoteWorkExecutor[] = [];
  #shared: RemoteWorkExecutor | undefined;

  async start(): Promise<void> {
    const server = await this.cluster.start();
    const document = {
      clusters: [{ name: 'test', cluster: { server, 'insecure-skip-tls-verify': true } }],
      users: [{ name: 'carillon', user: { token: 'secret' } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'carillon', namespace: 'work' } }],
      'current-context': 'test',
    };
    writeFileSync(this.kubeconfig, JSON.stringify(document));
  }

  async close(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.close()));
    this.cluster.close();
    rmSync(this.directory, { recursive: true });
  }

  newNode(cluster = 'one', environment: Readonly<Record<string, string>> = {}): RemoteWorkExecutor {
    const clients = newClients({ [OWNER_VARIABLE]: `${cluster}/node /data`, ...environment });
    const node = new RemoteWorkExecutor({ clients, remove: removeByClient(clients), livesElsewhere: true });
    this.#nodes.push(node);
    return node;
  }

  /** A node shared between tests, because each new node has to load the Kubernetes library. */
  get node(): RemoteWorkExecutor {
    this.#shared ??= this.newNode();
    return this.#shared;
  }

  inShell(
    line: string,
    config: Readonly<Record<string, Json>> = {},
    overrides: Partial<AttemptSpec> = {},
  ): AttemptSpec {
    const command = JSON.stringify(['sh', '-c', line]);
    const { kubeconfig } = this;
    return taskOf({ kubeconfig, image: 'busybox', command, ...config }, { executor: 'kubernetes', ...overrides });
  }

  /** A task whose manifest has one container that runs `line`. `pod` and `spec` extend the pod and Job specs. */
  byManifest(line: string, pod: object = {}, spec: object = {}): AttemptSpec {
    const containers = [{ name: 'work', image: 'busybox', command: ['sh', '-c', line] }];
    const manifest = JSON.stringify({ kind: 'Job', spec: { ...spec, template: { spec: { containers, ...pod } } } });
    return taskOf({ kubeconfig: this.kubeconfig, manifest }, { executor: 'kubernetes' });
  }

  /** A shell command that waits until `open` is called with the same name. */
  gate(name: string): string {
    return `while [ ! -e ${join(this.directory, name)} ]; do sleep 0.1; done`;
  }

  open(name: string): void {
    writeFileSync(join(this.directory, name), '');
  }

  /** The Jobs or pods of all attempts of the task's target. */
  find(kind: 'jobs' | 'pods', { execution }: AttemptSpec): readonly KubeObject[] {
    const target = execution.replace(/-\d+$/, '');
    return this.cluster.objects.all(kind).filter(({ metadata }) => metadata.labels?.['carillon.dev/target'] === target);
  }

  /** Waits until the task's pod is running, and returns its name. */
  running(task: AttemptSpec): Promise<string> {
    return until('a pod is running', async () => {
      const pod = this.find('pods', task).find(({ metadata }) => this.cluster.kubelet.runs(metadata.name));
      return pod?.metadata.name;
    });
  }

  async gone(task: AttemptSpec): Promise<void> {
    await until('its Jobs are gone', async () => (this.find('jobs', task).length === 0 ? true : undefined));
  }
}

export function nextAttempt(task: AttemptSpec): AttemptSpec {
  const attempt = task.attempt + 1;
  return { ...task, attempt, execution: task.execution.replace(/\d+$/, String(attempt)) };
}

export async function outputOf(executor: RemoteWorkExecutor, { execution }: AttemptSpec, text: string): Promise<void> {
  await until(`the output has ${text}`, async () => {
    const part = await new Promise<Uint8Array>((resolve) => {
      const request = { execution, from: 0, bytesMax: 10_000, waitMs: 0 };
      executor.read(request, (outputPart) => resolve(outputPart?.bytes ?? new Uint8Array()));
    });
    return Buffer.from(part).includes(text) ? true : undefined;
  });
}

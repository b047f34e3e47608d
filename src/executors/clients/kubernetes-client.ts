/**
 * Runs a Kubernetes Job and waits for it to finish.
 *
 *  is there a Job of an earlier attempt? ─ no ─────────────────────────► create ─► follow
 *       ├ running or succeeded ─────────────────────────────────────────────────────┘  └ abort: delete the Job
 *       └ failed or being deleted ─► wait until its pods are gone ─► create
 *
 * A Job outlives its node, so these checks keep attempts of a run from overlapping or repeating finished work. A
 * separate call (`REMOVAL`) deletes the Job once the node has stored its outcome.
 */
import { withKubectlValues } from '../../base/text/kubernetes-yaml.ts';
import { attemptEnvironment } from '../hosts/system-environment.ts';
import type { ClientContext } from './common/client-context.ts';
import { REMOVAL, REMOVE_MS } from './common/remote-work-executor.ts';
import { clusterOf } from './container/container-labels.ts';
import { jobManifest, type KubernetesOptions } from './kubernetes/kubernetes-job.ts';
import { yamlAsJson } from './kubernetes/lenient-yaml.ts';
import { KubernetesApi, retryWhileUnavailable } from './kubernetes/system-kubernetes-api.ts';
import { follow } from './kubernetes/system-kubernetes-follow.ts';
import { AttemptJobs } from './kubernetes/system-kubernetes-jobs.ts';

/** The `---` of a document with only comments, if anything. kubectl skips such documents, but the parser refuses them. */
const EMPTY_DOCUMENT = /^---(?=(?:\s|#.*$)*(?:^---|(?![\s\S])))/gm;

export async function run(options: KubernetesOptions, given: ClientContext): Promise<unknown> {
  const context = { ...given, cluster: clusterOf(process.env) };
  const { signal, call, execution } = context;
  const api = new KubernetesApi(options);
  const { CARILLON_NODE_PID: _pid, ...variables } = attemptEnvironment({ ...call, execution });
  // The library's own loader would drop unknown fields, and split a string where it expects a list.
  const manifest = jobManifest(options, context, variables, (text) =>
    JSON.parse(yamlAsJson(withKubectlValues(text.replace(EMPTY_DOCUMENT, '#')))),
  );
  const namespace = options.namespace || manifest.metadata.namespace || api.namespace;
  const jobs = new AttemptJobs(api, namespace, context);
  if (execution.endsWith(REMOVAL)) return jobs.removeAll(AbortSignal.timeout(REMOVE_MS));
  const name =
    call.begunAtMs === undefined
      ? ((await jobs.takenOver(options)) ??
        (await jobs.create({ ...manifest, metadata: { ...manifest.metadata, namespace } })))
      : await jobs.begun();
  const end = (): void =>
    void retryWhileUnavailable(AbortSignal.timeout(call.graceMs), () => jobs.remove(name)).catch(() => {});
  signal.addEventListener('abort', end);
  if (signal.aborted) end();
  try {
    return await follow(api, { namespace, name }, context);
  } finally {
    signal.removeEventListener('abort', end);
  }
}

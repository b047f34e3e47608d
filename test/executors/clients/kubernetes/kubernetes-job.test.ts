import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type JobContext,
  jobManifest,
  type KubernetesOptions,
} from '../../../../src/executors/clients/kubernetes/kubernetes-job.ts';

// https://kubernetes.io/docs/reference/kubernetes-api/workload-resources/pod-v1/#environment-variables
test("dollar signs in secrets and results are escaped, while the user's variable references are kept", () => {
  const env = { URL: 'db://$(USER):pa$$word@db' };
  const options = { manifest: '', image: 'busybox', command: [], env, service_account: '', mem_limit: null };
  const task = { job: 'a', attempt: 1, graceMs: 1_000, masked: ['plain', 'pa$$word'] };
  const context = { cluster: 'c', execution: 'r-0-1', call: task } as unknown as JobContext;

  const manifest = jobManifest(options as unknown as KubernetesOptions, context, { RESULT: '"$(HOME)"' }, JSON.parse);

  const values = [...JSON.stringify(manifest).matchAll(/"value":("(?:[^"\\]|\\.)*")/g)].map(([, text = '']) =>
    JSON.parse(text),
  );
  assert.deepEqual(values.slice(0, 2), ['"$$(HOME)"', 'db://$(USER):pa$$$$word@db']);
});

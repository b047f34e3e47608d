import { environment, words } from './container-kind.ts';
import { executorKind } from './executor-kind.ts';
import { duration, type OptionValues, size, text } from './option.ts';
import type { OptionReader } from './option-reader.ts';

const options = {
  image: text({ meaning: 'the image', form: { label: 'Image', placeholder: 'alpine:3.22' } }),
  command: words({
    isCommandLine: true,
    meaning: 'what the container runs, split into words; `sh -c "…"` for a shell',
    standard: 'as the image says',
    form: { label: 'Command', placeholder: 'echo hello' },
  }),
  env: environment({ meaning: 'variables, as an object or as `A=1,B=2`' }),
  namespace: text({
    meaning: 'where the Job runs',
    standard: "that of the manifest, of the kubeconfig or of the node's pod",
    form: { label: 'Namespace', placeholder: 'default' },
  }),
  service_account: text({ meaning: 'the service account of the pod', standard: '`default`' }),
  manifest: text({
    meaning:
      'a whole Job, as YAML or JSON, in place of `image` and what belongs to it; of a CronJob its `jobTemplate`. Its `backoffLimit` counts, its `ttlSecondsAfterFinished` does not',
  }),
  kubeconfig: text({
    meaning: 'a file on the node that says where the cluster is',
    standard: "`KUBECONFIG`, `~/.kube/config`, or the service account of the node's pod",
  }),
  context: text({ meaning: 'a context of that file', standard: 'its current one' }),
  timeout: duration({ meaning: 'how long an attempt may take, with the wait for a place in the cluster' }),
  mem_limit: size({ meaning: 'how much memory the container may use' }),
};

export const KUBERNETES = executorKind({
  label: 'Kubernetes Job',
  meaning: 'runs a Job in Kubernetes, and deletes it',
  task: 'image',
  payload: null,
  hasMemoryLimit: true,
  needs: ['@kubernetes/client-node'],
  options,
  check({ image, manifest }: OptionValues<typeof options>, reader: OptionReader) {
    if (image.trim() === '' && manifest.trim() === '') reader.needed('image');
    else if (image !== '' && manifest !== '')
      reader.fault('image', 'none beside manifest', 'has no use beside manifest');
    const kind = kindIn(manifest);
    if (kind !== undefined && !KINDS.has(kind)) reader.fault('manifest', 'a Job or a CronJob', `is a ${kind}`);
  },
});

const KINDS = new Set(['Job', 'CronJob']);

/** Returns undefined if the kind cannot be determined here. The node parses the manifest in full. */
function kindIn(manifest: string): string | undefined {
  const [, inYaml] = /^kind:[ \t]*["']?(\w+)/m.exec(manifest) ?? [];
  if (inYaml !== undefined || !manifest.trimStart().startsWith('{')) return inYaml;
  try {
    const { kind } = JSON.parse(manifest) as { readonly kind?: unknown };
    return typeof kind === 'string' ? kind : undefined;
  } catch {
    return undefined;
  }
}

/** Describes the `kubernetes` executor, and validates its options. */

import { tryParseJson } from '../../base/json/try-parse.ts';
import { duration, type OptionValues, size, text } from '../options/option.ts';
import type { OptionReader } from '../options/option-reader.ts';
import { COMMAND_OPTION, environment } from './container-kind.ts';
import { executorKind } from './executor-kind.ts';

const options = {
  image: text({ meaning: 'the image', form: { label: 'Image', placeholder: 'alpine:3.22' } }),
  command: COMMAND_OPTION,
  env: environment({ meaning: 'environment variables, as an object or as `A=1,B=2`' }),
  namespace: text({
    meaning: 'the namespace of the Job',
    standard: "from the manifest, the kubeconfig or the node's pod",
    form: { label: 'Namespace', placeholder: 'default' },
  }),
  service_account: text({ meaning: 'the service account of the pod', standard: '`default`' }),
  manifest: text({
    meaning:
      'a complete Job manifest in YAML or JSON, instead of `image` and its related options. For a CronJob, its `jobTemplate` is used. `backoffLimit` applies; `ttlSecondsAfterFinished` is ignored. An unknown field fails the attempt',
  }),
  kubeconfig: text({
    meaning: 'the kubeconfig file on the node',
    standard: "`KUBECONFIG`, `~/.kube/config`, or the service account of the node's pod",
  }),
  context: text({ meaning: 'the kubeconfig context', standard: 'the current context' }),
  timeout: duration({ meaning: 'time limit for each attempt, including the time until the pod is scheduled' }),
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
      reader.addError('image', 'either image or manifest', 'cannot be used together with manifest');
    const kind = kindIn(manifest);
    if (kind !== undefined && !KINDS.has(kind)) reader.addError('manifest', 'a Job or a CronJob', `is a ${kind}`);
  },
});

const KINDS = new Set(['Job', 'CronJob']);

/** Returns undefined if the kind cannot be determined here. The node parses the manifest in full. */
function kindIn(manifest: string): string | undefined {
  const [, inYaml] = /^kind:[ \t]*["']?(\w+)/m.exec(manifest) ?? [];
  if (inYaml !== undefined || !manifest.trimStart().startsWith('{')) return inYaml;
  const kind = tryParseJson<{ readonly kind?: unknown }>(manifest)?.kind;
  return typeof kind === 'string' ? kind : undefined;
}

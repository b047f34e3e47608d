import type { RemoteWorkOptions } from '../common/remote-work-executor.ts';
import { BOOT_LABEL, nodeLabels, ofExecution } from './container-labels.ts';
import { ContainerEngine } from './system-container-engine.ts';

/** Returns the node's container cleanup functions. `environment` is the client host's environment. */
export function containerRemoval(
  environment: Readonly<Record<string, string | undefined>>,
): Required<Pick<RemoteWorkOptions, 'remove' | 'removeOld'>> {
  const { node, life } = nodeLabels(environment);
  const isOld = (labels: Readonly<Record<string, string>>): boolean => labels[BOOT_LABEL] !== life[BOOT_LABEL];
  return {
    remove: async ({ execution }) =>
      ContainerEngine.find(environment).removeAll({ ...ofExecution(execution), ...node }),
    removeOld: async () => ContainerEngine.find(environment).removeAll(node, isOld),
  };
}

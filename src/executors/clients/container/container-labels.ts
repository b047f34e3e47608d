/** Container labels that record which node, run and attempt own a container, so that leftovers can be removed. */

import type { ClientContext } from '../common/client-context.ts';

type Labels = Readonly<Record<string, string>>;

/** Environment variables that pass the node's identity and its current boot to the process that runs containers. */
export const OWNER_VARIABLE = 'CARILLON_CONTAINER_OWNER';
export const BOOT_VARIABLE = 'CARILLON_CONTAINER_LIFE';
const NODE_LABEL = 'carillon.node';
export const BOOT_LABEL = 'carillon.life';

export interface ContainerLabels {
  readonly all: Labels;
  /** Shared by all attempts for one target of a run. Runs of other clusters may match too. */
  readonly ofTarget: Labels;
}

/** Returns the cluster name, which is needed because clusters may share an engine and use the same run IDs. */
export function clusterOf(environment: Readonly<Record<string, string | undefined>>): string {
  return environment[OWNER_VARIABLE]?.split('/')[0] ?? '';
}

export function clusterIn(labels: Labels): string {
  return clusterOf({ [OWNER_VARIABLE]: labels[NODE_LABEL] });
}

export function labelsOf(
  { execution, call }: Pick<ClientContext, 'execution' | 'call'>,
  environment: Readonly<Record<string, string | undefined>>,
): ContainerLabels {
  const ofTarget = { 'carillon.target': execution.slice(0, -`-${call.attempt}`.length) };
  const { node, boot } = nodeLabels(environment);
  return { ofTarget, all: { ...ofTarget, ...ofExecution(execution), ...node, ...boot, 'carillon.job': call.job } };
}

export function ofExecution(execution: string): Labels {
  return { 'carillon.execution': execution };
}

export function nodeLabels(environment: Readonly<Record<string, string | undefined>>): {
  readonly node: Labels;
  readonly boot: Labels;
} {
  return {
    node: { [NODE_LABEL]: environment[OWNER_VARIABLE] ?? '' },
    boot: { [BOOT_LABEL]: environment[BOOT_VARIABLE] ?? '' },
  };
}

/** The event types about the cluster itself. Only a rule whose `on` lists them gets them; a job's `notify` cannot. */

export const CLUSTER_EVENTS = {
  'cluster-problem': 'the cluster itself has a problem, of the type in `kind`',
  'cluster-recovered': 'that problem is over',
} as const;

export type ClusterEvent = keyof typeof CLUSTER_EVENTS;

export const CLUSTER_EVENT_NAMES = Object.keys(CLUSTER_EVENTS) as readonly ClusterEvent[];

export function isClusterEvent(name: string): name is ClusterEvent {
  return Object.hasOwn(CLUSTER_EVENTS, name);
}

/** The event types about the cluster itself. Only a rule whose `on` lists them gets them; a job's `notify` cannot. */
import { PROBLEM_KINDS, type ProblemKind } from './cluster-kinds.ts';

export const CLUSTER_EVENTS = {
  'cluster-problem': 'the cluster itself has a problem, of the type in `kind`',
  'cluster-recovered': 'that problem is over',
} as const;

export type ClusterEvent = keyof typeof CLUSTER_EVENTS;

export const CLUSTER_EVENT_NAMES = Object.keys(CLUSTER_EVENTS) as readonly ClusterEvent[];

export function isClusterEvent(name: string): name is ClusterEvent {
  return Object.hasOwn(CLUSTER_EVENTS, name);
}

export { PROBLEM_KINDS, type ProblemKind };

export interface ProblemName {
  readonly kind: ProblemKind;
  /** The name of a server, a token or the like; '' for the whole cluster. */
  readonly subject: string;
}

export function problemKey({ kind, subject }: ProblemName): string {
  return subject === '' ? kind : `${kind} ${subject}`;
}

/** One episode of a problem, from its notification to its recovery. */
export interface ClusterProblem extends ProblemName {
  readonly id: string;
  readonly text: string;
  readonly sinceMs: number;
}

export interface ClusterNews {
  readonly happening: ClusterEvent;
  readonly problem: ClusterProblem;
  /** '' for a recovery. */
  readonly advice: string;
  readonly atMs: number;
}

/** A problem that returns within this time of its recovery counts as a repeat. */
export const REPEAT_MS = 86_400_000;

/** How long a problem must be gone before it has recovered. It grows with each repeat, so a flapping problem stays open. */
export function quietMs(repeats: number): number {
  return Math.min(3_600_000, 30_000 * 2 ** (2 * repeats));
}

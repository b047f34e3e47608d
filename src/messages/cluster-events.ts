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

/** For each kind: its description for the manual, and how long it must last before it is reported. */
export const PROBLEM_KINDS = {
  'server-down': { meaning: 'the leader cannot reach the server', afterMs: 60_000 },
  'no-quorum': { meaning: 'there is no leader, so no job starts', afterMs: 60_000 },
  'broken-link': { meaning: 'running servers lack a direct link; all such links are one problem', afterMs: 60_000 },
  'low-disk': { meaning: 'the server is low on disk space, while the cluster still accepts work', afterMs: 30_000 },
  'storage-low': { meaning: 'the cluster refuses new jobs and runs with 507', afterMs: 0 },
  'token-expiry': { meaning: 'a token in use expires soon or has expired; revoking it ends the problem', afterMs: 0 },
  expiry: { meaning: "a join token, a calendar, or a server's certificate or credentials expire soon", afterMs: 0 },
  'stalled-clock': { meaning: 'cluster time is ahead of the clocks, so nothing becomes due', afterMs: 30_000 },
  'foreign-backups': {
    meaning: 'another cluster of the same name writes to `backup-dir`, or this one started empty next to its backups',
    afterMs: 0,
  },
  'archive-lag': { meaning: 'continuous backup is more than a minute behind, or cannot remove old files', afterMs: 0 },
  'failed-backup': { meaning: 'the latest scheduled backup has failed', afterMs: 0 },
  damage: { meaning: "the server's stored data is damaged; also reported if it has already healed", afterMs: 0 },
} as const;

export type ProblemKind = keyof typeof PROBLEM_KINDS;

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

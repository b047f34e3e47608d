/** The recorded history: what callers were told, and what handlers saw. Times are from the test's monotonic clock. */

/** `refused` guarantees that nothing was stored. */
export type Outcome = 'accepted' | 'refused' | 'unknown';

/** A situation in which the product has a known fault; see `expected-failures.ts`. */
export type Circumstance = 'previous-release' | 'previous-level';

/** One piece of work that a caller submitted. Its payload starts with its tag. */
export interface Item {
  readonly tag: string;
  readonly job: string;
  readonly route: string;
  /** Fingerprints of the payload, and of the result that the handler returns. */
  readonly payload: string;
  readonly result: string;
  /** As JSON. */
  readonly resultBytes: number;
  /** Whether its payload or its request exceeds a documented limit. In every other respect, all items are valid. */
  isOversized: boolean;
  readonly key?: string;
  readonly concurrencyKey?: string;
  /** The value of the workflow's input. */
  readonly region?: string;
  /** Items with the same value were submitted together, and must keep the order that they have in the ledger. */
  readonly sequence?: string;
  /** It starts only if an operator ends its delay. */
  readonly hasLongDelay?: true;
  /** When the request was sent that ended the pause in which it was submitted. */
  pausedUntilMs?: number;
  readonly sentMs: number;
  answeredMs: number;
  /** A deduplicated item counts as refused. */
  outcome: Outcome;
  run?: string;
  detail?: string;
  /** A JetStream message that cannot be run any more, and that its job has recorded. */
  isInRange?: true;
  readonly circumstances: Circumstance[];
}

/** An attempt as its handler saw it. */
export interface Delivery {
  readonly job: string;
  readonly run: string;
  readonly attempt: number;
  readonly fence: number;
  readonly tag: string;
  readonly payload: string;
  readonly region?: string;
  /** `result` is a fingerprint, or null if it was omitted. */
  readonly parent?: { readonly run: string; readonly result: string | null };
  readonly hasSucceeded: boolean;
  readonly startMs: number;
  readonly endMs: number;
}

/** What a write refers to, and may do to it. An absent selector matches everything in the job. */
export interface Target {
  readonly effect: 'edit' | 'schedule' | 'cancel' | 'discard' | 'delete' | 'retry' | 'promote';
  readonly job: string;
  readonly run?: string;
  readonly key?: string;
}

/** Something that changes only on request: a job, a queue schedule, a run that is delayed for weeks, or a kept failure. */
export interface Resource {
  readonly kind: 'job' | 'schedule' | 'delayed' | 'failure';
  readonly job: string;
  readonly run?: string;
  readonly key?: string;
  readonly value: string;
}

export interface Write {
  readonly request: string;
  readonly response: string;
  readonly outcome: Outcome;
  readonly targets: readonly Target[];
  readonly sentMs: number;
  /** Infinite if an unanswered copy of the request may still arrive. */
  readonly settledMs: number;
  /** When it was acknowledged, unless the response said that something was left to do. */
  readonly completedMs?: number;
}

/** A delayed run or a kept failure existed at least from `firstMs` to `lastMs`. */
export interface Sighting {
  readonly resource: Resource;
  readonly firstMs: number;
  readonly lastMs: number;
}

/** A value in a response, and what the caller knew it had to be. */
export interface Comparison {
  readonly rule: Rule;
  readonly subject: string;
  readonly actual: unknown;
  readonly expected: unknown;
  readonly circumstances?: readonly Circumstance[];
}

/** A resource that differed between two reads. */
export interface Change {
  readonly resource: Resource;
  readonly description: string;
  readonly fromMs: number;
  readonly toMs: number;
}

/** A request that was repeated with its idempotency key. */
export interface Replay {
  readonly tag: string;
  /** Null if it was refused, as a full queue does once it has forgotten the key. */
  readonly run: string | null;
}

export interface Ledger {
  readonly items: Item[];
  readonly deliveries: Delivery[];
  readonly writes: Write[];
  readonly changes: Change[];
  readonly replays: Replay[];
  /** By the resource's name. */
  readonly sightings: Record<string, Sighting>;
  readonly comparisons: Comparison[];
}

/** What the cluster reports at the end. */
export interface FinalState {
  /** By ID, without the runs that retention has removed. */
  readonly runs: Readonly<Record<string, RunRecord>>;
  readonly jobs: Readonly<Record<string, JobRecord>>;
}

export interface RunRecord {
  readonly state: string;
  readonly attempts: readonly { readonly attempt: number; readonly outcome: string; readonly result: string | null }[];
}

export interface JobRecord {
  readonly retries: number;
  readonly hasShortRetention: boolean;
  readonly droppedFailures: number;
}

export type Rule =
  | 'accounted'
  | 'effect'
  | 'count'
  | 'selector'
  | 'isolation'
  | 'misses'
  | 'restore'
  | 'refusal'
  | 'access'
  | 'valid'
  | 'schedules'
  | 'scope'
  | 'approval'
  | 'payload'
  | 'inputs'
  | 'result'
  | 'order'
  | 'repeat'
  | 'repair'
  | 'idempotency'
  | 'types'
  | 'retry'
  | 'expiry'
  | 'checkpoint'
  | 'slots'
  | 'follow-up'
  | 'backup'
  | 'resumes';

export interface Finding {
  readonly rule: Rule;
  readonly text: string;
  readonly circumstances: readonly Circumstance[];
}

/** The effects that change each kind of resource. */
export const EFFECTS: Readonly<Record<Resource['kind'], readonly Target['effect'][]>> = {
  job: ['edit'],
  schedule: ['schedule'],
  delayed: ['cancel', 'promote'],
  failure: ['discard', 'delete', 'retry'],
};

export function selects(target: Target, { job, run, key }: Pick<Resource, 'job' | 'run' | 'key'>): boolean {
  return target.job === job && (target.run ?? run) === run && (target.key ?? key) === key;
}

export function emptyLedger(): Ledger {
  return { items: [], deliveries: [], writes: [], changes: [], replays: [], sightings: {}, comparisons: [] };
}

export function findingFor(rule: Rule, item: Item, text: string): Finding {
  const { tag, job, route, run = 'unknown', circumstances } = item;
  return { rule, text: `${tag} (${job}, via ${route}, run ${run}) ${text}`, circumstances };
}

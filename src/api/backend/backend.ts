/**
 * What the doors (HTTP, NATS) need of a server, as one port, so that they can be tested without one. `server-backend.ts`
 * is the real one; all times are ms, all failures values. What a read is asked and what it answers is described where it reads the
 * rows, such as in `list-runs.ts`.
 */

import type { BackupItem } from '../../backup/backup-format.ts';
import type { BackupWanted } from '../../backup/state-items.ts';
import type { ErrorCode } from '../../base/errors.ts';
import type { MembershipAnswer, MembershipRequest } from '../../calls/membership-requests.ts';
import type { OutputPart, PartWanted } from '../../executors/executor.ts';
import type { LiveNode } from '../../jobs/job-check.ts';
import type { SharedLimit } from '../../jobs/shared-limit.ts';
import type { Staleness } from '../../jobs/staleness.ts';
import type { Schedules } from '../../scheduler/leader/schedules.ts';
import type { BatchRow } from '../../scheduler/state/batches.ts';
import type { ClusterLevel } from '../../scheduler/state/feature-level.ts';
import type { FinishedRun, Result, Submission } from '../../scheduler/state/intent.ts';
import type { RecordRow } from '../../scheduler/state/records.ts';
import type { ClusterSettings } from '../../scheduler/state/settings.ts';
import type { ExecutionView, FireView, JobView, NodeView, RunView } from '../../scheduler/state/views.ts';
import type { Check } from '../health-checks.ts';
import type { ChangeListener } from './change-feed.ts';
import type { EndedCount } from './count-ended.ts';
import type { StartsRange } from './count-starts.ts';
import type { AuditFilter, AuditPage } from './list-audit.ts';
import type { ExecutionOrder } from './list-executions.ts';
import type { FailureFilter, FailuresPage } from './list-failures.ts';
import type { JobFilter, Page } from './list-jobs.ts';
import type { MessageFilter, MessagesPage } from './list-messages.ts';
import type { RunFilter, RunsPage } from './list-runs.ts';
import type { MissedRange, MissedTimes } from './missed-times.ts';
import type { NominalTime } from './nominal-time.ts';
import type { FireRange } from './read-fires.ts';
import type { VersionView } from './read-versions.ts';

export type Failed = {
  readonly type: 'failed';
  readonly code: Extract<ErrorCode, 'no-leader' | 'outcome-unknown' | 'overloaded' | 'storage-low' | 'deadline'>;
  readonly message: string;
};

/** What became of a submission; with a run that was waited for, how that ended. */
export type Submitted = Result & {
  /** Null: nobody knows the run any more, its job was deleted. Absent: the wait was over first, or there was none. */
  readonly finished?: FinishedRun | null;
};

export interface HealthView {
  readonly isLeader: boolean;
  readonly leader: { readonly node: string; readonly name: string } | null;
  readonly term: number;
  readonly appliedIndex: number;
  readonly commitIndex: number;
  /** Named checks for `/readyz?verbose`; ready when all are ok. */
  readonly checks: readonly Check[];
}

/** How an output is looked for that this server does not have. */
export interface OutputSearch {
  /** On other servers, for so long; 0: not at all. */
  readonly forMs: number;
  /** It may still arrive from its node within this time. */
  readonly waitMs: number;
}

export interface KnownServer {
  readonly node: string;
  /** '' where this server does not know it. */
  readonly name: string;
  /** Of one that waits: the highest feature level that its build knows; absent: 1. */
  readonly knownLevel?: number;
}

export interface KnownServers {
  /** Of the cluster, by its configuration. */
  readonly known: readonly KnownServer[];
  /** They run with an empty directory under the cluster's name, and belong to none. */
  readonly waiting: readonly KnownServer[];
  /** Of the cluster. */
  readonly level: ClusterLevel;
}

/** The applied index that the answer shows. */
export interface Indexed {
  readonly index: number;
}

export interface FoundRun extends FinishedRun, Indexed {
  /** Between two attempts, when the next one may begin. */
  readonly nextTryMs?: number | null;
}

export interface Backend {
  /** How jobs read their schedules, by the calendars that this server has. */
  readonly schedules: Schedules;
  /**
   * Proposes, waits for the own apply. With no leader it waits up to 4.5 s, then fails with `no-leader`.
   * With `waitMs` it also waits for the end of a run that it started.
   */
  submit(submission: Submission, waitMs?: number): Promise<Submitted | Failed>;
  // Reads wait until the disk has what this server had applied when they arrived.
  job(name: string): Promise<{ readonly job: JobView; readonly index: number } | undefined>;
  /** For those who begin runs of it, in haste: it waits for no disk. `isNewest`: sees every write that was acknowledged before. */
  jobToRun(name: string, isNewest: boolean): Promise<Pick<JobView, 'job' | 'zone'> | undefined>;
  jobs(filter: JobFilter): Promise<Page<JobView> & Indexed>;
  run(run: string): Promise<FoundRun | undefined>;
  batch(id: string): Promise<BatchRow | undefined>;
  /** The run at its end, also if it is dropped with it. Undefined: it is not known, or has not ended within `waitMs`. */
  untilEnded(run: string, waitMs: number): Promise<(FoundRun & { readonly job: JobView }) | undefined>;
  /** The page that `order` asks for; undefined for an unknown job. */
  executions(job: string, order: ExecutionOrder): Promise<(Page<ExecutionView> & Indexed) | undefined>;
  execution(job: string, execution: string): Promise<(ExecutionView & Indexed) | undefined>;
  /** The stored tail of the output, at most `bytesMax` from its end; undefined where it is not found in time. */
  output(execution: string, bytesMax: number, search: OutputSearch): Promise<Uint8Array | undefined>;
  /** From the node that runs the execution; null: it does not run there, or the node does not answer. */
  outputPart(node: string, wanted: PartWanted): Promise<OutputPart | null>;
  /** `unplanned`: runs of the same stretch that no nominal time has made, if it is folded. */
  fires(
    job: string,
    range: FireRange,
  ): Promise<
    (Page<FireView> & { readonly next: string | null; readonly unplanned?: readonly RunView[] } & Indexed) | undefined
  >;
  /** Nominal times that did not run, and that no backfill has made up for. */
  missed(job: string, range: MissedRange): Promise<(MissedTimes & Indexed) | undefined>;
  /** `atMs` null: the newest that has an outcome. */
  nominalTime(job: string, atMs: number | null): Promise<(NominalTime & Indexed) | undefined>;
  runs(job: string): Promise<(Page<RunView> & Indexed) | undefined>;
  /** Of all jobs; undefined where the one that is asked for is unknown. */
  allRuns(filter: RunFilter): Promise<(RunsPage & Indexed) | undefined>;
  /** What went wrong, by job. */
  failures(filter: FailureFilter): Promise<FailuresPage & Indexed>;
  /** Who did what. */
  audit(filter: AuditFilter): Promise<AuditPage & Indexed>;
  /** Of a job that is there, or was deleted lately; the newest first. */
  versions(job: string): Promise<{ readonly versions: readonly VersionView[] } & Indexed>;
  messages(filter: MessageFilter): Promise<MessagesPage & Indexed>;
  /** Nominal times that start a run, in each step of a stretch of time. */
  starts(range: StartsRange, nowMs: number): Promise<{ readonly counts: readonly number[] } & Indexed>;
  /** Runs of all jobs that have ended, in each step of a stretch of time. */
  ended(range: StartsRange): Promise<readonly EndedCount[]>;
  settings(): Promise<ClusterSettings>;
  /** The index of the last change of a record, such as a token, that is on disk. */
  recordsIndex(): number;
  /** Moves when a job with `nats_subjects` is put or deleted, as far as the disk has it; 0: there never was one. */
  subjectsIndex(): number;
  /** Subjects of NATS with the names of the jobs that their messages start. */
  subjects(): Promise<ReadonlyMap<string, readonly string[]>>;
  /** Those of clients, by name. */
  tokens(): Promise<readonly RecordRow<'token'>[]>;
  secrets(): Promise<readonly RecordRow<'secret'>[]>;
  calendars(): Promise<readonly RecordRow<'calendar'>[]>;
  /** As far as the disk has it: for warnings. */
  hasSecret(name: string): boolean;
  /** As far as the disk has them: for warnings. */
  storedLimits(): readonly SharedLimit[];
  limits(): Promise<{ readonly limits: readonly SharedLimit[] } & Indexed>;
  /** Executions that are open now, oldest first as in Dkron. */
  busy(): Promise<Page<ExecutionView> & Indexed>;
  members(): Promise<Page<NodeView> & Indexed>;
  servers(): Promise<KnownServers>;
  /** Carried out by the leader; answered once a change is committed. */
  membership(request: MembershipRequest): Promise<MembershipAnswer>;
  /** Reads after it see every write that was acknowledged before it, on any server. Throws `no-leader`, `overloaded`. */
  catchUp(): Promise<void>;
  /** Null if reads that start now are up to date; see `freshness.ts`. Throws where reads would be refused. */
  staleness(): Promise<Staleness | null>;
  /** The state as this server has it, for a file. Throws `overloaded`. */
  backup(wanted: BackupWanted): Promise<AsyncGenerator<readonly BackupItem[]>>;
  /** Tells what has changed on disk, with the names of the jobs; first, that all has. Gives what ends it. */
  listen(listener: ChangeListener): () => void;
  health(): Promise<HealthView>;
  /** Prometheus text of all threads of this node. */
  metrics(): Promise<string>;
  /** Of the cluster: its name, the settings that jobs fall back on, and its nodes for warnings. */
  facts(): {
    readonly cluster: string;
    readonly defaultZone: string;
    readonly defaultTargets: number | 'all';
    /** Live nodes that can execute; null where this server has not looked yet. */
    readonly nodes: readonly LiveNode[] | null;
    /** Of all nodes that are known, those that are away included. */
    readonly executors: readonly string[];
    /** The feature level, or a lower one that it had a moment ago. */
    readonly level: number;
  };
}

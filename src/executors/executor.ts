/**
 * Doing the work. An executor starts one attempt and says how it ended; the executor actor decides whether an attempt
 * may start (session, fence, slot, `startBy`), keeps results in the node's outbox, and tells the leader.
 *
 *   execute ──► executor actor ──► executor (shell, http, function) ──► run host, own process
 *      finish ◄── outbox ◄──────── ended ◄────────────┘
 *
 * What it leaves to others: which node, when, and what follows (dispatcher and state machine).
 */
import type { ExecutionOutcome, SaidRetry } from '../jobs/execution.ts';
import type { Json } from '../jobs/job.ts';
import type { RunState } from '../jobs/run.ts';
import type { WorkProgress } from '../jobs/work-progress.ts';
import type { StreamChange } from './streams.ts';

/** A run whose end has started this one, or that this one has waited for. */
export interface ParentRun {
  readonly job: string;
  readonly run: string;
  readonly state: RunState;
  /** What it has come to, as JSON text; null: nothing, or too much to be sent along. */
  readonly result: string | null;
}

/** One attempt to start. Plain data: it crosses threads and processes. */
export interface Task {
  readonly execution: string;
  readonly run: string;
  readonly job: string;
  readonly attempt: number;
  readonly fence: number;
  /** Nominal time, or null for a run by hand or by a parent. */
  readonly scheduledAtMs: number | null;
  readonly executor: string;
  readonly config: Readonly<Record<string, Json>>;
  /** Secrets in `config`: they must not stand in what the attempt writes. Absent: there are none. */
  readonly masked?: readonly string[];
  /** Whatever ends the attempt before its time: so long after TERM comes KILL. */
  readonly graceMs: number;
  /** Lost with its node, it starts anew elsewhere. */
  readonly isTriedAgain?: true;
  /** The end of the output goes to the servers, this many bytes of it. Dkron's 256,000 by default. */
  readonly outputBytesMax: number;
  /** So many are kept in all, where the job says something else than the default. */
  readonly keepOutputBytes?: number;
  /** Its two streams are told apart. */
  readonly isSplit?: boolean;
  /** Processes that its first one has left running end with the attempt. Default: they live on. */
  readonly endsBackground?: boolean;
  /** The attempt continues after its first process has exited, until no process holds its output open. */
  readonly waitsForOutput?: boolean;
  /** Set if an earlier start of this node began the attempt, whose work lives elsewhere. Absent: the attempt begins now. */
  readonly begunAtMs?: number;
  /** The work goes on when its client ends: only a stop ends the work. Set by the executor. */
  readonly livesElsewhere?: true;
  /** Another attempt follows if its node stops now. Earlier builds do not say it. */
  readonly isRetried?: true;
  /** The one that ended last comes last. Absent: there are none. */
  readonly parents?: readonly ParentRun[];
  /** Where its own spans belong, as W3C Trace Context writes it; absent: nobody traces runs. */
  readonly traceparent?: string;
}

/** How an attempt ended. */
export interface Ending {
  readonly outcome: Exclude<ExecutionOutcome, 'refused'>;
  /** '' or why, in few words: `exit status 3`, `memory limit`, `run host died`. */
  readonly reason: string;
  readonly exitCode: number | null;
  /** `SIGKILL` …, or null. */
  readonly signal: string | null;
  /** What the work has come to, as JSON text of at most 64 KiB; null: nothing, or it failed. */
  readonly result: string | null;
  readonly retryInMs?: SaidRetry;
  /** The end of stdout and stderr as they came. */
  readonly output: Uint8Array;
  /** All bytes that were written, kept or not. */
  readonly outputBytes: number;
}

/** A question for what was written of an output that still grows, or that lies on its node. */
export interface PartWanted {
  readonly execution: string;
  /** Place in the whole output, bytes. */
  readonly from: number;
  readonly bytesMax: number;
  /** The answer may wait so long for something to be written. */
  readonly waitMs: number;
}

export interface OutputPart {
  /** Later than what was asked for where that is no longer kept. */
  readonly from: number;
  readonly bytes: Uint8Array;
  /** All bytes that were written so far. */
  readonly writtenBytes: number;
  /** Which stream wrote what, from `from` on. Absent: `both`. */
  readonly streams?: readonly StreamChange[];
  /** The first process of the run has ended, and this one still holds the output open. Earlier builds do not say so. */
  readonly waitsFor?: Holder;
  /** Absent: the work has said nothing of it. */
  readonly progress?: WorkProgress;
}

export interface Holder {
  /** Of its program; '' if it cannot be found, since it has left the run. */
  readonly name: string;
  readonly pid: number | null;
}

/** A run that an earlier start of this node has begun, and that has outlived it. */
export interface ResumedRun {
  readonly execution: string;
  readonly run: string;
  readonly job: string;
  readonly startedAtMs: number;
  readonly graceMs: number;
  readonly ending: Promise<Ending>;
}

/** Twins: `shell-executor.ts`, `http-executor.ts`, `function-executor.ts`; the simulator passes its own. */
export interface Executor {
  /** Its work lives elsewhere: the next start of the node goes on with an attempt, by its task with `begunAtMs`. Default: no. */
  readonly livesElsewhere?: boolean;
  /** Starts at once and calls `ended` exactly once, never from within `start`. Never throws for bad config. */
  start(task: Task, ended: (ending: Ending) => void): void;
  /** TERM to the whole group (abort for a function), KILL after `graceMs`. Unknown executions are ignored. */
  cancel(execution: string, graceMs: number): void;
  /** Answers exactly once; null: it does not run here, and has left nothing from this place on. */
  read?(wanted: PartWanted, answer: (part: OutputPart | null) => void): void;
  /** Finds what has outlived the node's last start, once, before anything else. Absent: nothing ever does. */
  resume?(): Promise<readonly ResumedRun[]>;
  /** How these have ended is on this node's disk, or committed: nobody will ask for it again. Absent: nothing is kept for that. */
  stored?(executions: readonly string[]): void;
  /**
   * Said about each second: before this time, monotonic, no leader starts anew elsewhere what runs here. An executor whose node falls silent
   * ends it by then. Absent: it ends with its node.
   */
  keptUntil?(untilMs: number): void;
  /** Lets what can outlive the node go on without it, and gives the executions: nothing more is heard of them. */
  leave?(): readonly string[];
  /** Ends what runs and releases processes and threads. */
  close(): Promise<void>;
}

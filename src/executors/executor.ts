/**
 * The executor interface. An executor starts an attempt and reports how it ended. The executor actor decides whether an
 * attempt may start on this node, and keeps each result in an outbox until the leader has it. A run host is a child
 * process of the node in which attempts run. A boot is one lifetime of the node process.
 *
 *   execute ──► executor actor ──► executor (shell, http, function) ──► run host, own process
 *      finish ◄── outbox ◄──────── ended ◄────────────┘
 */
import type { AttemptOutcome, Excuse, ReasonCode, RetryHint } from '../jobs/execution.ts';
import type { Json } from '../jobs/job.ts';
import type { WorkProgress } from '../jobs/runs/progress.ts';
import type { AttemptContext } from './run-context.ts';
import type { StreamChange } from './streams.ts';

/** One attempt to start. Plain data, because it crosses threads and processes. */
export interface AttemptSpec extends AttemptContext {
  readonly executor: string;
  readonly config: Readonly<Record<string, Json>>;
  /** The payload in `config` was stored separately, and may exceed the limit for a job's options. */
  readonly hasStoredPayload?: true;
  /** For a worker or function: JSON text that replaces the option `input`. */
  readonly input?: string;
  /** Secret values in `config`, to be redacted from the attempt's output. */
  readonly masked?: readonly string[];
  /** Time between TERM and KILL whenever the attempt is terminated early. */
  readonly graceMs: number;
  /** The attempt is retried elsewhere if its node is lost. */
  readonly isTriedAgain?: true;
  /** The job's `lease`, if it is set and the attempt runs on a worker. */
  readonly leaseMs?: number;
  /** The run may be what kills its workers, so a worker gets only one such attempt at a time. */
  readonly isSuspect?: true;
  /** How many of the last output bytes (the tail) are sent to the servers. Default 256,000, as in Dkron. */
  readonly outputBytesMax: number;
  /** Total output to keep, if the job overrides the default. */
  readonly keepOutputBytes?: number;
  /** Record which output came from stdout and which from stderr. */
  readonly isSplit?: boolean;
  /** Terminate background processes when the attempt ends. By default they keep running. */
  readonly endsBackground?: boolean;
  /** The attempt continues after its first process has exited, until no process holds its output open. */
  readonly waitsForOutput?: boolean;
  /** Set when resuming remote work that an earlier boot of this node started. */
  readonly begunAtMs?: number;
  /** The work is remote: it continues if its client exits, and only cancellation ends it. Set by the executor. */
  readonly livesElsewhere?: true;
  /** Another attempt follows if the node stops now. */
  readonly isRetried?: true;
  /** Only for workers: the run's `retries` or else the job's, and whether none follows a failure of this attempt. */
  readonly retries?: number;
  readonly isLastAttempt?: boolean;
  /** Only for workers: when the run was created, and how many retries it has used, if any. */
  readonly enqueuedMs?: number;
  readonly retriesUsed?: number;
  /** For a worker: the JSON text that an earlier attempt saved. It is literal, whatever it contains. */
  readonly checkpoint?: string;
}

export interface Ending {
  /** `refused` only for an attempt that never reached its worker. */
  readonly outcome: AttemptOutcome;
  /** A short explanation such as `exit status 3`, `memory limit` or `run host died`; may be empty. */
  readonly reason: string;
  /** If absent, as in a result that a shell host stored without one, `reasonCodeOf` supplies it. */
  readonly reasonCode?: ReasonCode;
  readonly exitCode: number | null;
  /** A signal name such as `SIGKILL`. */
  readonly signal: string | null;
  /** JSON text of at most 1 MiB; null if there is no result or the attempt failed. */
  readonly result: string | null;
  readonly retryInMs?: RetryHint;
  readonly isExact?: true;
  readonly excuse?: Excuse;
  /** The last report of an unsuccessful attempt. */
  readonly progress?: WorkProgress;
  /** The last bytes of stdout and stderr, interleaved. */
  readonly output: Uint8Array;
  /** Total bytes written, including discarded ones. */
  readonly outputBytes: number;
}

/** A request for a range of output that is still growing or is stored on its node. */
export interface OutputRange {
  readonly execution: string;
  /** Byte offset in the whole output. */
  readonly from: number;
  readonly bytesMax: number;
  /** How long to wait for new output before responding. */
  readonly waitMs: number;
}

export interface OutputPart {
  /** The offset of `bytes` in the whole output. It is later than requested if earlier output was discarded. */
  readonly from: number;
  readonly bytes: Uint8Array;
  /** Total bytes written so far. */
  readonly writtenBytes: number;
  /** Which stream wrote which range, starting at `from`. Absent means `both`. */
  readonly streams?: readonly StreamChange[];
  /** The process that keeps the output open after the run's first process has exited. */
  readonly waitsFor?: OutputHolder;
  /** Absent if the job has reported none. */
  readonly progress?: WorkProgress;
}

export interface OutputHolder {
  /** Program name; empty if the process has left the run and cannot be found. */
  readonly name: string;
  readonly pid: number | null;
}

/** A run that an earlier boot of this node started and that survived the restart. */
export interface ResumedRun {
  readonly execution: string;
  readonly run: string;
  readonly job: string;
  readonly startedAtMs: number;
  readonly graceMs: number;
  readonly isTriedAgain?: true;
  readonly ending: Promise<Ending>;
}

/** Implemented by `shell-executor.ts`, `http-executor.ts`, `function-executor.ts` and the simulator, among others. */
export interface Executor {
  /** True if the work is remote: after a restart, the node resumes an attempt by passing its spec with `begunAtMs`. */
  readonly livesElsewhere?: boolean;
  /** Starts immediately and calls `ended` exactly once, never synchronously. Never throws for invalid config. */
  start(spec: AttemptSpec, ended: (ending: Ending) => void): void;
  /** Sends TERM to the process group (or aborts a function), then KILL after `graceMs`. Ignores unknown attempts. */
  cancel(execution: string, graceMs: number): void;
  /** Calls `answer` exactly once; with null if the attempt is not running here and has no output from that offset. */
  read?(wanted: OutputRange, answer: (part: OutputPart | null) => void): void;
  /** Returns the uids of the jobs whose output is kept on this node. */
  keptJobs?(): readonly string[];
  /** Deletes the kept output of these jobs. */
  deleteKept?(uids: readonly string[]): void;
  /** Finds the runs that survived the node's restart. Called once, before any other method. */
  resume?(): Promise<readonly ResumedRun[]>;
  /** Signals that these outcomes are on disk or committed, so the executor can discard its copies. */
  stored?(executions: readonly string[]): void;
  /**
   * Called about once a second with the monotonic time before which no leader retries this node's work elsewhere. If
   * the node goes silent, the executor terminates that work by then. Not needed if the work dies with the node.
   */
  keptUntil?(untilMs: number): void;
  /** Returns the attempts that lose nothing if `leave` is called now, so that a restart need not wait for them. */
  survivors?(): readonly string[];
  /** Detaches the work that can outlive the node and returns its attempts. Their endings are not reported. */
  leave?(): readonly string[];
  /** Terminates running work and releases processes and threads. */
  close(): Promise<void>;
}

/**
 * Messages between a node and a run host, the child process in which it runs shell or function jobs. They travel over
 * the IPC channel of `fork`. Both ends come from the same build, so the protocol is unversioned.
 */

import type { Readable } from 'node:stream';
import type { UserInfo } from '../../base/process/system-job-users.ts';
import type { ReasonCode, RetryHint } from '../../jobs/execution.ts';
import type { FunctionOptions } from '../../jobs/options/function-options.ts';
import type { ShellOptions } from '../../jobs/options/shell-options.ts';
import type { WorkProgress } from '../../jobs/runs/progress.ts';
import type { AttemptSpec, Ending, OutputPart, OutputRange } from '../executor.ts';
import type { AttemptContext } from '../run-context.ts';

export interface ChildWork {
  readonly execution: string;
  readonly outputBytesMax: number;
  /** The attempt is retried elsewhere if its node is lost. */
  readonly isTriedAgain: boolean;
  readonly endsBackground: boolean;
  /** The attempt continues after its first process has exited, until no process holds its output open. */
  readonly waitsForOutput: boolean;
  /** Where to store the output in files. Null if only its last bytes are kept, in memory. */
  readonly kept: KeptOutput | null;
  /** Stdout may contain structured messages (`program-messages.ts`). */
  readonly hasMessages?: true;
  readonly masked?: readonly string[];
  readonly command: ChildCommand;
}

export interface KeptOutput {
  readonly directory: string;
  readonly bytesMax: number;
}

export interface CallContext
  extends AttemptContext,
    Pick<AttemptSpec, 'graceMs' | 'isTriedAgain' | 'outputBytesMax' | 'masked' | 'begunAtMs' | 'livesElsewhere'> {}

export type FunctionCall = FunctionOptions & CallContext;

export type ToHost<Work> =
  | { readonly type: 'work'; readonly work: Work }
  | { readonly type: 'cancel'; readonly execution: string; readonly graceMs: number }
  | { readonly type: 'read'; readonly question: number; readonly wanted: OutputRange }
  | KeptUntil;

/** No leader retries this host's work elsewhere before `untilMs` (machine clock). */
export interface KeptUntil {
  readonly type: 'kept-until';
  readonly untilMs: number;
}

export type ToDetachableHost =
  /** The node has persisted these outcomes. */
  | { readonly type: 'stored'; readonly executions: readonly string[] }
  /** The node is stopping permanently: terminate all work. */
  | { readonly type: 'end' };

export type FromHost =
  /** The process group to kill if the host dies. Not sent for very short runs. */
  | { readonly type: 'leads-group'; readonly execution: string; readonly pid: number }
  | { readonly type: 'ended'; readonly execution: string; readonly ending: Ending }
  | { readonly type: 'part'; readonly question: number; readonly part: OutputPart | null };

/**
 * Time between TERM and KILL for work whose node has died. A node that restarts immediately reports the run as lost,
 * and the next attempt starts a second later, by which time the previous one must be gone.
 */
export const ORPHAN_GRACE_MS = 1_000;

export interface ThreadCall extends FunctionCall {
  readonly moduleUrl: string;
  readonly memoryBytesMax: number;
  /** Shared Int32 fields (see `GAUGE`): the only way to signal or observe a busy thread. */
  readonly gauge: SharedArrayBuffer;
}

export const GAUGE = {
  /** The host sets this to 1 to abort the function's signal at the thread's next heartbeat. */
  stop: 0,
  /** Thread heartbeats since the call started. It stops advancing if the function does not yield. */
  beats: 1,
  /** Heap and external memory of the thread, in KiB. */
  memoryKib: 2,
  bytes: 12,
} as const;

export interface ThreadResult {
  readonly isSuccess: boolean;
  /** JSON text, or null for undefined and failures. */
  readonly result: string | null;
  /** Why the call failed or has no result, such as `error` or `result too large`. Usually empty. */
  readonly reason: string;
  readonly reasonCode?: ReasonCode;
  /** Exit code of a program that the call waited for. */
  readonly exitCode?: number | null;
  /** As in `AttemptFailure`. */
  readonly how?: 'failed' | 'lost' | 'held' | 'snoozed';
  readonly retryInMs?: RetryHint;
  readonly output: string;
  /** Number of output messages already sent. They may arrive after this result. */
  readonly outputMessages: number;
}

/** Output is streamed while the function runs, so that it survives termination of the thread. */
export interface ThreadOutput {
  readonly execution: string;
  readonly text: string;
  readonly progress?: WorkProgress;
}

/** Exit code of a thread that is over its memory limit when its call ends. */
export const MEMORY_EXIT_CODE = 77;

/** A child process to start, with its complete environment. Plain data. */
export interface ChildCommand extends ShellOptions {
  /** Time between TERM and KILL whenever it is terminated early. */
  readonly graceMs: number;
  readonly isSplit: boolean;
  /** Set by `UserLauncher` on a node with `job-user`. It takes precedence over `user`. */
  readonly runAs?: UserInfo;
}

export interface LaunchListener {
  /**
   * The child is running as leader of its own session and process group. Each output ends when its last writer closes
   * it. With `isSplit`, stdout comes first.
   */
  started(pid: number, outputs: readonly Readable[]): void;
  /**
   * A cheaper alternative to `started`, for a child that has already exited, closed its output and left no process in
   * its group. `exited` follows immediately.
   */
  completed?(pid: number, output: Uint8Array): void;
  /** The child could not be started. No other callback follows. */
  failed(text: string): void;
  /** The leader process has exited. Output may still arrive. */
  exited(exitCode: number | null, signal: string | null): void;
}

/**
 * Starts child processes. `system-spawn-launcher.ts` handles any command. `system-starter-launcher.ts` is cheaper for
 * simple commands.
 */
export interface Launcher {
  /** Never throws. */
  launch(command: ChildCommand, listener: LaunchListener): void;
}

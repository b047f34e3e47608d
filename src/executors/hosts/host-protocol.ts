/**
 * What the node's process and a run host say to each other, over the IPC channel of `fork`, in lists: one list a turn.
 * Both ends live on one machine and come from one build, so there are no versions.
 */
import type { SaidRetry } from '../../jobs/execution.ts';
import type { FunctionOptions } from '../../jobs/options/function-options.ts';
import type { WorkProgress } from '../../jobs/work-progress.ts';
import type { Ending, OutputPart, PartWanted, Task } from '../executor.ts';
import type { ChildCommand } from './launcher.ts';

/** An attempt of the `shell` executor. */
export interface ChildWork {
  readonly execution: string;
  readonly outputBytesMax: number;
  /** Lost with its node, it starts anew elsewhere. */
  readonly isTriedAgain: boolean;
  /** Processes that its first one has left running end with it. */
  readonly endsBackground: boolean;
  /** It continues after its first process has exited, until no process holds its output open. */
  readonly waitsForOutput: boolean;
  /** Null: the end of it is all that is kept. */
  readonly kept: KeptOutput | null;
  /** Its standard output may hold messages (`program-messages.ts`). */
  readonly hasMessages?: true;
  /** As in `Task`. */
  readonly masked?: readonly string[];
  readonly command: ChildCommand;
}

/** More of an output than its end, or its streams told apart: in files of this directory. */
export interface KeptOutput {
  readonly directory: string;
  readonly bytesMax: number;
}

/** An attempt of the `function` executor. */
export type FunctionCall = FunctionOptions &
  Pick<
    Task,
    | 'execution'
    | 'run'
    | 'job'
    | 'attempt'
    | 'fence'
    | 'graceMs'
    | 'isTriedAgain'
    | 'outputBytesMax'
    | 'traceparent'
    | 'masked'
    | 'begunAtMs'
    | 'livesElsewhere'
    | 'parents'
  >;

export type ToHost<Work> =
  | { readonly type: 'work'; readonly work: Work }
  | { readonly type: 'cancel'; readonly execution: string; readonly graceMs: number }
  | { readonly type: 'read'; readonly question: number; readonly wanted: PartWanted }
  | KeptUntil;

/** No leader starts anew elsewhere before `untilMs` what runs here, by the clock of the machine. */
export interface KeptUntil {
  readonly type: 'kept-until';
  readonly untilMs: number;
}

/** To a host whose children may outlive their node. */
export type ToAfterlife =
  /** How these have ended is on the disk of the node. */
  | { readonly type: 'stored'; readonly executions: readonly string[] }
  /** The node stops for good: nothing is to go on. */
  | { readonly type: 'end' };

export type FromHost =
  /** It leads a process group that has to be ended if the host dies. Not told of what is over in no time. */
  | { readonly type: 'leads-group'; readonly execution: string; readonly pid: number }
  | { readonly type: 'ended'; readonly execution: string; readonly ending: Ending }
  | { readonly type: 'part'; readonly question: number; readonly part: OutputPart | null };

/**
 * What still runs when its node has died gets KILL so long after TERM. A node that is started again at once reports the run as
 * lost, and the next attempt follows a second later: nothing may be left of the last one then.
 */
export const ORPHAN_GRACE_MS = 1_000;

/** What the functions' host and its piscina threads say to each other. */
export interface ThreadCall extends FunctionCall {
  readonly moduleUrl: string;
  readonly memoryBytesMax: number;
  /** Int32 fields, see `GAUGE`: the only way to reach a thread that is busy, and to see that it is. */
  readonly gauge: SharedArrayBuffer;
}

export const GAUGE = {
  /** Set to 1 by the host: the function's signal is aborted at the thread's next beat. */
  stop: 0,
  /** Counts the thread's beats, from the start of the call on; one that stands still does not yield. */
  beats: 1,
  /** Heap and external memory of the thread, in KiB. */
  memoryKib: 2,
  bytes: 12,
} as const;

export interface ThreadResult {
  readonly isSuccess: boolean;
  /** JSON text, or null for undefined and failures. */
  readonly result: string | null;
  /** Why it failed, or why a success has no result: `error`, `result too large`; mostly ''. */
  readonly reason: string;
  /** Of a program that the call has waited for. */
  readonly exitCode?: number | null;
  /** As in `AttemptFailure`. */
  readonly how?: 'failed' | 'lost' | 'held';
  readonly retryInMs?: SaidRetry;
  /** What was not sent before. */
  readonly output: string;
  /** Messages of output that were sent before; they may arrive later than this. */
  readonly outputMessages: number;
}

/** Output while the function runs, so that it is there even if its thread is ended. */
export interface ThreadOutput {
  readonly execution: string;
  readonly text: string;
  readonly progress?: WorkProgress;
}

/** A thread that holds too much when its call is over exits with this code. */
export const MEMORY_EXIT_CODE = 77;

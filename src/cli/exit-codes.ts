/** Exit codes of client commands and of nodes (`dev`, `server`, `agent`). */
import { constants } from 'node:os';
import type { ErrorCode } from '../base/errors.ts';

/** The command itself failed: bad arguments, no connection, or a request that the server rejected. */
export const CLIENT_FAILED = 125;

/** Exit handler for the argument parser, which also calls it (with code 0) after printing help. */
export function exitOnMistake({ exitCode }: { readonly exitCode: number }): never {
  process.exit(exitCode === 0 ? 0 : CLIENT_FAILED);
}

export const JOB_FAILED = 1;
/** Returned by `carillon plan`. */
export const PLAN_HAS_CHANGES = 1;
export const JOB_TIMED_OUT = 124;
export const JOB_CANCELLED = 130;
/** 128 + SIGINT, as shells report it. */
export const INTERRUPTED = 130;
/** 128 + SIGTERM. */
export const TERMINATED = 143;
const SIGNAL_BASE = 128;
const CODE_MAX = 255;

/** The execution fields that determine the exit code of `job run`. */
export interface EndedExecution {
  readonly id: string;
  readonly outcome: string | null;
  readonly exit_code: number | null;
  readonly signal: string | null;
}

/** Returns the highest exit code among each target's last attempt. Without one, the run's state decides. */
export function exitCodeOfRun(state: string, executions: readonly EndedExecution[]): number {
  if (state === 'succeeded') return 0;
  const codes = lastAttempts(executions).map(exitCodeOf);
  const highest = Math.max(0, ...codes);
  if (highest > 0) return highest;
  return state === 'cancelled' ? JOB_CANCELLED : JOB_FAILED;
}

/** Returns the last attempt on each target; only these determine a run's outcome. */
export function lastAttempts<Execution extends { readonly id: string }>(executions: readonly Execution[]): Execution[] {
  const last = new Map<string, { readonly attempt: number; readonly execution: Execution }>();
  for (const execution of executions) {
    const match = /^(.*)-([0-9]+)$/.exec(execution.id);
    const target = match?.[1] ?? execution.id;
    const attempt = Number(match?.[2] ?? 1);
    const known = last.get(target);
    if (known === undefined || known.attempt < attempt) last.set(target, { attempt, execution });
  }
  return [...last.values()].map((entry) => entry.execution);
}

function exitCodeOf(execution: EndedExecution): number {
  if (execution.outcome === 'succeeded') return 0;
  if (execution.outcome === 'timed-out') return JOB_TIMED_OUT;
  if (execution.outcome === 'cancelled') return JOB_CANCELLED;
  if (execution.signal !== null && execution.signal !== undefined) {
    const number = (constants.signals as Readonly<Record<string, number>>)[execution.signal];
    return number === undefined ? JOB_FAILED : SIGNAL_BASE + number;
  }
  const code = execution.exit_code ?? 0;
  return code > 0 ? Math.min(code, CODE_MAX) : JOB_FAILED;
}

interface ExitCode {
  readonly code: number;
  readonly meaning: string;
  /** Markdown for the reference; links are relative to `docs/reference/`. */
  readonly remedy?: string;
}

/** Exit codes of `dev`, `server` and `agent`, keyed by the code of the fatal error. */
export const NODE_EXITS = {
  settings: {
    code: 2,
    meaning: 'a flag, a setting or the settings file is wrong',
    remedy: 'correct what the message names',
  },
  'address-in-use': {
    code: 3,
    meaning: 'another process listens on an address that the node needs',
    remedy: 'stop the other process, or set `http-addr`, or another port in `join` on all nodes',
  },
  'foreign-directory': {
    code: 4,
    meaning: 'the data directory belongs to another node or cluster, or the cluster has no place for this node',
    remedy: 'stop the other node, or start this one with an empty directory and, if need be, another name',
  },
  'newer-directory': {
    code: 5,
    meaning: 'this build is too old for the data directory or the cluster',
    remedy: 'install the version that the message names',
  },
  'directory-unusable': {
    code: 6,
    meaning:
      'the data directory cannot be used: another process holds it, its log is lost, or it cannot be read or written',
    remedy: 'use the newest directory, or [replace the server](../operations.md#bringing-a-server-back)',
  },
  'storage-failed': {
    code: 7,
    meaning: 'the disk failed or is full, or the state of this server is wrong and the next start gets it anew',
    remedy: 'make room, [check the disk](../operations.md#a-wrong-state), restart',
  },
} as const satisfies Readonly<Partial<Record<ErrorCode, ExitCode>>>;

/** The remaining node exit codes, and those of client commands, for the reference. */
export const OTHER_EXITS = {
  node: [
    { code: 0, meaning: 'the node stopped after a signal' },
    {
      code: 1,
      meaning: 'Carillon itself is at fault, or a second signal stopped the node at once',
      remedy: 'restart; report the line with its `stack`',
    },
  ],
  client: [
    { code: 0, meaning: 'done' },
    {
      code: 1,
      meaning:
        'a run failed without a code of its own; `carillon plan`: the files would change jobs; `carillon health`: the node cannot work; `carillon message test`: a receiver was not reached, or there is none',
    },
    { code: JOB_TIMED_OUT, meaning: 'the time limit of the job ended the run' },
    {
      code: CLIENT_FAILED,
      meaning: 'Carillon could not do what was asked: bad arguments, no connection, or a refusal',
    },
    { code: JOB_CANCELLED, meaning: 'somebody stopped the run, or Ctrl-C ended the command and the run goes on' },
  ],
} as const satisfies Readonly<Record<string, readonly ExitCode[]>>;

export const NODE_EXIT_CODES = Object.fromEntries(
  Object.entries(NODE_EXITS).map(([why, { code }]) => [why, code]),
) as Readonly<Partial<Record<ErrorCode, number>>> & { readonly settings: number };

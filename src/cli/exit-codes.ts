/** Exit codes of client commands, and how a run's outcome maps to an exit code. */
import { constants } from 'node:os';
import type { ExitCode } from '../startup/exit-codes.ts';

/** The command itself failed: bad arguments, no connection, or a request that the server rejected. */
export const CLIENT_FAILED = 125;

/** Exit handler for the argument parser, which also calls it (with code 0) after printing help. */
export function exitOnUsageError({ exitCode }: { readonly exitCode: number }): never {
  process.exit(exitCode === 0 ? 0 : CLIENT_FAILED);
}

export const JOB_FAILED = 1;
export const PLAN_HAS_CHANGES = 1;
export const STATE_INCONSISTENT = 1;
export const DRILL_FAILED = 1;
export const DRILL_INCOMPLETE = 2;
export const JOB_TIMED_OUT = 124;
export const JOB_CANCELLED = 130;
/** 128 + SIGINT, as shells report it. */
export const INTERRUPTED = 130;
/** 128 + SIGTERM. */
export const TERMINATED = 143;
const SIGNAL_BASE = 128;
const CODE_MAX = 255;

/** For commands that remove temporary files in exit hooks, which the default signal handlers skip. */
export function exitOnSignals(): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.once(signal, () => process.exit(SIGNAL_BASE + constants.signals[signal]));
}

export interface EndedAttempt {
  readonly id: string;
  readonly outcome: string | null;
  readonly exit_code: number | null;
  readonly signal: string | null;
}

/** Returns the highest exit code among the last attempts on each node. If none failed, the run's state decides. */
export function exitCodeOfRun(state: string, executions: readonly EndedAttempt[]): number {
  if (state === 'succeeded') return 0;
  const codes = lastAttempts(executions).map(exitCodeOf);
  const highest = Math.max(0, ...codes);
  if (highest > 0) return highest;
  return state === 'cancelled' ? JOB_CANCELLED : JOB_FAILED;
}

/** Returns the last attempt on each node that the run targets. Only these attempts determine the run's outcome. */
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

function exitCodeOf(attempt: EndedAttempt): number {
  if (attempt.outcome === 'succeeded') return 0;
  if (attempt.outcome === 'timed-out') return JOB_TIMED_OUT;
  if (attempt.outcome === 'cancelled') return JOB_CANCELLED;
  if (attempt.signal !== null && attempt.signal !== undefined) {
    const number = (constants.signals as Readonly<Record<string, number>>)[attempt.signal];
    return number === undefined ? JOB_FAILED : SIGNAL_BASE + number;
  }
  const code = attempt.exit_code ?? 0;
  return code > 0 ? Math.min(code, CODE_MAX) : JOB_FAILED;
}

/** The remaining node exit codes, and those of client commands. Used to generate the reference documentation. */
export const OTHER_EXITS = {
  node: [
    { code: 0, meaning: 'the node stopped after a signal' },
    {
      code: 1,
      meaning: 'an internal error, or a second signal or the shutdown deadline forced an immediate stop',
      remedy: 'restart, and report the log line with its `stack`',
    },
  ],
  client: [
    { code: 0, meaning: 'success' },
    {
      code: 1,
      meaning:
        'a run failed without an exit code; a workflow run failed or is incomplete; `carillon plan`: the files would change jobs; `carillon health`: the node is unhealthy; `carillon doctor` and `drill`: a check failed; `carillon backup show --verify`: the state is inconsistent; `carillon backup list --verify`: a file is damaged; `carillon notification add` and `test`: a receiver was not reached, or none is configured',
    },
    { code: 2, meaning: '`carillon doctor` and `drill`: no check failed, but some could not be made' },
    { code: JOB_TIMED_OUT, meaning: "the run exceeded the job's timeout" },
    {
      code: CLIENT_FAILED,
      meaning: 'the command failed: invalid arguments, no connection, or a rejected request',
    },
    {
      code: JOB_CANCELLED,
      meaning: 'the run or workflow run was cancelled, or Ctrl-C interrupted the command and the run continues',
    },
  ],
} as const satisfies Readonly<Record<string, readonly ExitCode[]>>;

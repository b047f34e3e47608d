/** What the checks know about the shell that runs a step, and about the step's exit status. */

/** `unset` in a shell that the job's fields do not reach. `off` is the user's choice, and gets no warning. */
export type ShellOption = 'on' | 'off' | 'unset';

export interface Scope {
  /** The text to which the steps' positions refer. */
  readonly source: string;
  /** Only the first problem of each kind is kept. */
  readonly report: (kind: string, problem: string) => void;
  readonly errexit: ShellOption;
  readonly pipefail: ShellOption;
  /** Whether the step's failure can become the run's failure. */
  readonly counts: boolean;
  /** Whether no command follows the step. */
  readonly isLast: boolean;
  /** Whether the step's output goes to a pipe or a variable. */
  readonly isCaptured: boolean;
  /** The exit statuses besides 0 that mean success. */
  readonly successCodes: readonly number[];
  /** The number of enclosing shells. */
  readonly depth: number;
}

/** Applies the arguments of `set`, or the flags of a shell. */
export function withOptions(scope: Scope, flags: readonly string[]): Scope {
  let { pipefail, errexit } = scope;
  for (const [at, flag] of flags.entries()) {
    if (flag === '--') break;
    const value = (/^[-+]/.test(flag) ? flag : (flags[at - 1] ?? '')).startsWith('-') ? 'on' : 'off';
    if (flag === 'pipefail') pipefail = value;
    if (flag === 'errexit' || /^[-+][a-zA-Z]*e/.test(flag)) errexit = value;
  }
  return { ...scope, pipefail, errexit };
}

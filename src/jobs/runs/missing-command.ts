/** Recognises a report of a command that was not found. */

/** As zsh, `env`, and dash, bash or BusyBox word it. */
const REPORTS = [
  /: command not found: (\S+)$/,
  /env: (?:can't execute )?['‘]?([^:'’]+)['’]?: No such file or directory$/,
  /: ([^:]+): (?:command )?not found$/,
  // Last, because bash reports a failed redirection in the same words.
  /: (?:line )?\d+: ([^:]+): No such file or directory$/,
];
/** The command that failed was the last, but the shell or a trap may print a little more. */
const LINES_MAX = 5;
const LINE_LENGTH_MAX = 500;

export const NOT_FOUND_STATUS = 127;

/** `output` is that of a shell that exited with `NOT_FOUND_STATUS`. */
export function missingCommand(output: string): string | undefined {
  const lines = output
    .trimEnd()
    .split(/\r?\n/)
    .slice(-LINES_MAX)
    .filter((line) => line.length <= LINE_LENGTH_MAX)
    .toReversed();
  return REPORTS.flatMap((report) => lines.flatMap((line) => report.exec(line)?.[1] ?? []))[0];
}

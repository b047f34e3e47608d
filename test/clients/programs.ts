/** Runs the compilers and package managers that the client tests need. */
import { execFile } from 'node:child_process';

export interface ProgramOptions {
  readonly cwd?: string;
  /** Added to the environment of this process. */
  readonly environment?: Readonly<Record<string, string>>;
}

const PROGRAM_MS_MAX = 300_000;

/** Rejects with all output if the program fails. */
export function runProgram(
  [program, ...args]: readonly [string, ...string[]],
  { cwd, environment = {} }: ProgramOptions = {},
): Promise<{ out: string; errors: string }> {
  const options = { cwd, env: { ...process.env, ...environment }, timeout: PROGRAM_MS_MAX };
  return new Promise((resolve, reject) => {
    execFile(program, args, options, (error, out, errors) => {
      if (error === null) resolve({ out, errors });
      else reject(new Error(`${error.message}\n${out}${error.signal ?? ''}`));
    });
  });
}

import { spawn } from 'node:child_process';
import { text } from 'node:stream/consumers';
import { commandAs, jobUsers } from '../../base/process/system-job-users.ts';
import { oneLine } from '../plain-text.ts';

/**
 * Runs a command whose arguments come from a job, as the job user if the node has one. Returns the error message, or ''
 * on success.
 */
export async function runForJob(
  words: readonly [string, ...string[]],
  input: string,
  signal: AbortSignal,
): Promise<string> {
  const users = jobUsers();
  const [name, ...rest] = words;
  const { program, args, env } =
    users === null ? { program: name, args: rest, env: process.env } : commandAs(users, users.jobUser, words);
  const child = spawn(program, args, { env, stdio: ['pipe', 'ignore', 'pipe'], signal, killSignal: 'SIGKILL' });
  const ended = new Promise<number | null>((resolve, reject) => {
    child.on('error', reject);
    child.on('close', resolve);
  });
  // The command may exit before reading all input.
  child.stdin.on('error', () => {});
  child.stdin.end(input);
  const [code, stderr] = await Promise.all([ended, text(child.stderr)]);
  return oneLine(stderr) || (code === 0 ? '' : `${name}: exit code ${code}`);
}

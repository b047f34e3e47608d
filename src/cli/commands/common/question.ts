/** Asks a yes-or-no question on the terminal. */
import { existsSync, openSync, readFileSync } from 'node:fs';
import { createInterface } from 'node:readline/promises';
import { ReadStream } from 'node:tty';
import { escapeControls } from './terminal.ts';

const PROCESS_STATUS = '/proc/self/stat';

export async function isConfirmed(question: string, input: NodeJS.ReadableStream = process.stdin): Promise<boolean> {
  const terminal = createInterface({ input, output: process.stderr });
  // Ctrl-D closes the interface without an answer.
  const closed = new Promise<string>((resolve) => terminal.once('close', () => resolve('')));
  const answer = await Promise.race([terminal.question(`${escapeControls(question)} [y/N] `).catch(() => ''), closed]);
  terminal.close();
  return /^\s*y(?:es)?\s*$/i.test(answer);
}

/** Also asks if standard input is a pipe, as with `job put -` or `xargs`. Undefined if there is no terminal. */
export async function askOnTerminal(question: string): Promise<boolean | undefined> {
  if (process.stderr.isTTY !== true || isInBackground()) return undefined;
  if (process.stdin.isTTY === true) return isConfirmed(question);
  let keyboard: ReadStream;
  try {
    keyboard = new ReadStream(openSync('/dev/tty', 'r'));
  } catch {
    // The process has no controlling terminal.
    return undefined;
  }
  return isConfirmed(question, keyboard).finally(() => keyboard.destroy());
}

/** Reading from the terminal would stop a process of a background group, as under `timeout`. Only Linux shows this. */
function isInBackground(): boolean {
  if (!existsSync(PROCESS_STATUS)) return false;
  const status = readFileSync(PROCESS_STATUS, 'utf8');
  const [_state, _parent, group, _session, _terminal, foregroundGroup] = status
    .slice(status.lastIndexOf(')') + 2)
    .split(' ');
  return group !== foregroundGroup;
}

/** Asks a yes-or-no question on the terminal. */
import { createInterface } from 'node:readline/promises';
import { escapeControls } from './terminal.ts';

export async function isConfirmed(question: string): Promise<boolean> {
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  // Ctrl-D closes the interface without an answer.
  const closed = new Promise<string>((resolve) => terminal.once('close', () => resolve('')));
  const answer = await Promise.race([terminal.question(`${escapeControls(question)} [y/N] `).catch(() => ''), closed]);
  terminal.close();
  return /^\s*y(?:es)?\s*$/i.test(answer);
}

/** All text that a client command prints passes through here, so that an error or a payload cannot control the terminal. */
import { fstatSync, writeFileSync } from 'node:fs';

export function printOut(text: string): void {
  process.stdout.write(escapeControls(text));
}

/** Resolves once the reader has taken the text, or to false if it has closed the pipe. */
export function printOutAndWait(text: string): Promise<boolean> {
  if (process.stdout.isTTY && process.stderr.isTTY) printProgress('');
  return new Promise((resolve) => process.stdout.write(escapeControls(text), (error) => resolve(!error)));
}

export function printError(text: string): void {
  process.stderr.write(escapeControls(text));
}

/** A pipe or file gets a job's output unchanged. On a terminal, it may only set colours and redraw its own line. */
export function printJobOutput(text: string, stream: NodeJS.WriteStream = process.stdout, done?: () => void): void {
  const shown = stream.isTTY ? text.replace(IN_JOB_OUTPUT, (all, kept?: string) => kept ?? escapeOf(all)) : text;
  stream.write(shown, done);
}

/** Replaces the current line of stderr; '' clears it. */
export function printProgress(text: string): void {
  process.stderr.write(`\r${escapeControls(text)}\x1b[K`);
}

/**
 * If stdout is a file, Node ignores a short write, so a full disk could truncate an export or backup without an error.
 * `writeFileSync` writes the remaining bytes, or throws.
 */
export function completeShortWrites(): void {
  const { stdout } = process;
  if (stdout.fd === undefined || !fstatSync(stdout.fd).isFile()) return;
  stdout._write = (bytes: Uint8Array, _encoding: string, done: (error?: Error) => void): void => {
    try {
      writeFileSync(stdout.fd, bytes);
    } catch (error) {
      done(error as Error);
      return;
    }
    done();
  };
}

/** Shows control characters as `\u001b`. JSON keeps its value: there, a carriage return can only be white space. */
export function escapeControls(text: string): string {
  return text.replace(/(?![\n\t]|\r\n)\p{Cc}/gu, (control) => (control === '\r' ? ' ' : escapeOf(control)));
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern is about them
const IN_JOB_OUTPUT = /(\x1b\[[0-9;:]*[mKG]|\x1b\(B|[\n\t\r\b])|\p{Cc}/gu;

function escapeOf(control: string): string {
  return `\\u${control.charCodeAt(0).toString(16).padStart(4, '0')}`;
}

import { closeSync, existsSync, openSync, readSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { isExecutable } from '../hosts/system-environment.ts';

/**
 * Explains why an existing script could not be started; the kernel reports "no such file" when only its interpreter is
 * missing. Returns undefined if no word of the command is a script with such a problem.
 */
export function diagnoseScript(words: readonly string[], directory: string): string | undefined {
  // In a shell command line, any word may be the script.
  const names = words.flatMap((word) => word.split(/[\s;&|<>()'"`]+/)).filter((name) => name !== '');
  for (const name of names.slice(0, NAMES_MAX)) {
    const problem = problemOf(resolve(directory, name));
    if (problem !== undefined) return `${name} ${problem}`;
  }
  return undefined;
}

const NAMES_MAX = 20;
/** The kernel's own limit for a shebang line. */
const LINE_BYTES_MAX = 256;

function problemOf(file: string): string | undefined {
  const line = firstLineOf(file) ?? '';
  const [, interpreter] = /^#!\s*(\S+)/.exec(line) ?? [];
  const isMeantToRun = interpreter !== undefined || isExecutable(file);
  if (isMeantToRun && /^[\t -~]*\r$/.test(line)) return 'has Windows line endings (CRLF): convert it to LF';
  if (interpreter === undefined) return undefined;
  if (!existsSync(interpreter)) return `needs ${interpreter}, which does not exist`;
  return isExecutable(file) ? undefined : 'is not executable: run chmod +x on it';
}

/** Returns undefined for anything but a readable regular file. */
function firstLineOf(file: string): string | undefined {
  try {
    // Opening a FIFO would block until it has a writer.
    if (!statSync(file).isFile()) return undefined;
    const descriptor = openSync(file, 'r');
    try {
      const bytes = Buffer.alloc(LINE_BYTES_MAX);
      return bytes.toString('latin1', 0, readSync(descriptor, bytes)).split('\n', 1)[0];
    } finally {
      closeSync(descriptor);
    }
  } catch {
    return undefined;
  }
}

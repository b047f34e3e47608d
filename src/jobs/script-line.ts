/** Recognises commands that are scripts with a shebang line, such as `#!/usr/bin/env python3`. */

/**
 * Returns the interpreter in a shebang line, with the single argument that the kernel would pass. Returns null if there
 * is no shebang, or for a plain `#!/bin/sh`, which is the default anyway.
 */
export function readFirstLine(command: string): readonly string[] | null {
  const [, program, argument = ''] = /^#![ \t]*([^\s]+)[ \t]*(.*)/.exec(command) ?? [];
  if (program === undefined) return null;
  // Trimming also removes the CR of a Windows line ending, which would break the program lookup.
  const words = argument.trim() === '' ? [program] : [program, argument.trim()];
  return words.join(' ') === '/bin/sh' ? null : words;
}

/** Whether the interpreter is compatible with `/bin/sh`. */
export function isShell(interpreter: readonly string[]): boolean {
  return /^\S*?(\/env (-S\s*)?(\S*\/)?|\/)(ba|da|a|k|z)?sh(\s|$)/.test(interpreter.join(' '));
}

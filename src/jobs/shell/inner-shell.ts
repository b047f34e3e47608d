/** Finds the script that a command such as `sh -c`, `su -c` or `ssh` passes to another shell. */
import type { Word, WordPart } from 'unbash';
import { baseName } from './programs.ts';
import type { Program } from './tree.ts';

export interface InnerShell {
  /** Absent if the wrapper chooses the shell. */
  readonly shell?: Word;
  readonly flags: readonly string[];
  readonly script: Word;
}

const SHELL = /(?:^|\/)(?:ba|da|a|k|z)?sh$/;
const WRAPPER = /(?:^|\/)(?:su|runuser|sg|flock|ssh)$/;
const COMMAND_FLAG = /^(?:-[a-z]{0,9}c[a-z]{0,9}|--command)$/;
const SSH_FLAG_WITH_VALUE = /^-[a-zA-Z]?[BbcDEeFIiJLlmOopRSWw]$/;

export function findInnerShell({ role, words }: Program): InnerShell | undefined {
  if (role !== 'work' || words.length < 3) return undefined;
  let owner = -1;
  for (const [at, { text }] of words.entries()) {
    // In `su -s /bin/sh`, the shell is an option's value.
    if (WRAPPER.test(text) || (SHELL.test(text) && !/^(?:-s|--shell)$/.test(words[at - 1]?.text ?? ''))) owner = at;
    const [program, script] = [words[owner], words[at + (words[at + 1]?.text === '--' ? 2 : 1)]];
    if (program === undefined || script === undefined) continue;
    if (baseName(program.text) === 'ssh') return remoteShell(words.slice(at + 1));
    if (!COMMAND_FLAG.test(text)) continue;
    const flags = words.slice(owner + 1, at + 1).map((word) => word.text);
    const operands = flags.filter(
      (flag, index) => !/^[-+\d]/.test(flag) && !/^[-+].*[oO]$/.test(flags[index - 1] ?? ''),
    );
    // In `sh script -c …` and `flock file program -c …`, the flag belongs to the program.
    if (SHELL.test(program.text)) return operands.length === 0 ? { shell: program, flags, script } : undefined;
    const hasProgram =
      flags.includes('--') || flags.includes('-u') || (baseName(program.text) === 'flock' && operands.length > 1);
    return hasProgram ? undefined : { flags: [], script };
  }
  return undefined;
}

function remoteShell(args: readonly Word[]): InnerShell | undefined {
  const operands = args.filter(
    ({ text }, at) => !text.startsWith('-') && !SSH_FLAG_WITH_VALUE.test(args[at - 1]?.text ?? ''),
  );
  const script = operands[1];
  return script !== undefined && script === args.at(-1) ? { flags: [], script } : undefined;
}

export interface Unquoted {
  /** Each expansion by the outer shell is replaced with a placeholder. */
  readonly text: string;
  /** Turns an edited `text` into a word again. Returns undefined if that could change its meaning. */
  readonly requote: (edited: string) => string | undefined;
}

/** Characters from Unicode's private use area. */
export const PLACEHOLDERS = /\uE000(\d+)\uE001/g;

export function unquote(word: Word): Unquoted {
  const expansions: string[] = [];
  let isExact = !word.text.includes('\uE000');
  const read = (part: WordPart, isQuoted: boolean): string => {
    if (part.type === 'DoubleQuoted') return part.parts.map((child) => read(child, true)).join('');
    if (part.type === 'Literal' || part.type === 'SingleQuoted') return part.value;
    isExact &&= isQuoted;
    return `\uE000${expansions.push(part.text) - 1}\uE001`;
  };
  const text = word.parts?.map((part) => read(part, false)).join('') ?? word.value;
  const requote = (edited: string): string | undefined => {
    if (!isExact) return undefined;
    if (expansions.length === 0) return quote(edited);
    // Quotes that separated a variable from the following letters are gone.
    if (/\uE001\w/.test(edited) && word.parts?.length !== 1) return undefined;
    return doubleQuote(edited).replace(PLACEHOLDERS, (_, index: string) => expansions[Number(index)] ?? '');
  };
  return { text, requote };
}

/** Chooses the kind of quotes that is easier to read. */
function quote(text: string): string {
  if (!text.includes("'")) return `'${text}'`;
  const single = `'${text.replaceAll("'", "'\\''")}'`;
  const double = doubleQuote(text);
  return double.length < single.length && !text.includes('\uE000') ? double : single;
}

function doubleQuote(text: string): string {
  return `"${text.replace(/["$`\\]/g, '\\$&')}"`;
}

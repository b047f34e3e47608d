/**
 * Says where a command that failed without output sends its errors. The note follows the exit status in the attempt's
 * `reason`, which error groups ignore. A tokenizer suffices here, and keeps the shell parser out of the shell host.
 */
import { splitWords } from '../options/split-words.ts';

const PREFIX = ', output redirected to ';
const TOKEN =
  /#.*|[\d&]?>[>&|]?|\|\||\(\((?:[^()]|\([^()]*\))*\)\)|[;&|()\n]|(?:'[^']*'|"(?:\\.|[^"\\])*"|`[^`]*`|\$\(\((?:[^()]|\([^()]*\))*\)\)|\$\([^()]*\)|\\.|[^\s;&|()>])+/g;
/** The first group is the operator with the rest of its line. */
const HERE_DOCUMENT = /(<<-? ?['"\\]?(\w+)\b.*)\n(?:.*\n)*?\t*\2$/gm;
/** With one of these, a command that is not the last can decide the exit status. */
const KEEPS_STATUS = /(?:\bset\b|#!)[^;\n]{0,80} -[a-z]{0,9}e|errexit|\bERR\b|\$\?/;
const END_OF_BRANCH = /^(?:fi|done|else|elif|esac|exit|return|[;)}])$/;
const SCRIPT_CHARACTERS_MAX = 8_000;
const TARGET_CHARACTERS_MAX = 120;
const TARGETS_MAX = 2;

/** `words` are the program and its arguments. Returns '' if they do not redirect standard error. */
export function describeRedirect(words: readonly string[]): string {
  const targets = new Set(targetsInShell(words).filter((target) => target.length <= TARGET_CHARACTERS_MAX));
  if (targets.size > 1) targets.delete('/dev/null');
  return targets.size === 0 ? '' : PREFIX + [...targets].slice(-TARGETS_MAX).join(' and ').replace(/\s/g, ' ');
}

function targetsInShell(words: readonly string[]): readonly string[] {
  const at = words.findIndex((word) => /^-[a-z]{0,9}c$/.test(word));
  const isShell = at > 0 && words.slice(0, at).some((word) => /(?:^|\/)(?:[a-z]{0,2}sh|su|runuser|flock)$/.test(word));
  const script = words[at + 1] ?? '';
  if (!isShell || script.length > SCRIPT_CHARACTERS_MAX) return [];
  return targetsInScript(script, KEEPS_STATUS.test(`set ${words.slice(1, at + 1).join(' ')}\n${script}`));
}

/** '' stands for the job's own output. */
interface Outputs {
  readonly stdout: string;
  readonly stderr: string;
}

function targetsInScript(script: string, keepsStatus: boolean): readonly string[] {
  const tokens = `${script.replaceAll('\\\n', '').replace(HERE_DOCUMENT, '$1')}\n`.match(TOKEN) ?? [];
  const targets: string[] = [];
  let inherited: Outputs = { stdout: '', stderr: '' };
  let outputs = inherited;
  let words: string[] = [];
  for (const [at, token] of tokens.entries()) {
    const [previous = '', next = ''] = [tokens[at - 1], tokens[at + 1]];
    if (/^[\d&]?>/.test(token)) outputs = redirected(outputs, token, next);
    else if (/^[;&|()\n]/.test(token)) {
      // The discarded errors of a condition or an optional command do not explain a failure.
      const mayFail = /^(?:if|elif|while|until)$/.test(words[0] ?? '') || (token === '||' && /^(?:true|:)$/.test(next));
      const isIgnored = !keepsStatus && /^[;\n]/.test(token) && isCommandAfter(tokens, at);
      targets.push(
        (mayFail || isIgnored) && outputs.stderr === '/dev/null' ? '' : outputs.stderr,
        ...targetsInShell(words),
      );
      if (token === '|' && previous === '1' && /(?:^|\/)(?:logger|systemd-cat|mailx?)$/.test(next)) targets.push(next);
      if (words.join() === 'exec') inherited = outputs;
      [outputs, words] = [inherited, []];
    } else if (!/^[\d&]?>/.test(previous)) words.push(splitWords(token)?.words[0] ?? token);
  }
  return targets.filter((target) => /^[^>(\n]/.test(target) && !target.startsWith('/dev/std'));
}

function isCommandAfter(tokens: readonly string[], at: number): boolean {
  let next = at + 1;
  while (tokens[next] === '\n' || tokens[next]?.startsWith('#')) next += 1;
  return !END_OF_BRANCH.test(tokens[next] ?? 'exit');
}

function redirected({ stdout, stderr }: Outputs, operator: string, word: string): Outputs {
  const isCopy = operator.endsWith('&') && /^[\d-]$/.test(word);
  const target = isCopy ? (['', stdout, stderr][Number(word)] ?? '') : word;
  if (operator.startsWith('&') || (operator === '>&' && !isCopy)) return { stdout: target, stderr: target };
  return { stdout: /^1?>/.test(operator) ? target : stdout, stderr: operator.startsWith('2') ? target : stderr };
}

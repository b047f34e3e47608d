/** Generates job names. A name derives from the command, so importing the same line again gives the same name. */

const NAME_CHARACTERS_MAX = 40;
const WORDS_MAX = 4;

const KEYWORDS = /^(?:(?:if|then|else|elif|while|until|do|!|\{|\()(?:\s+|$)|\()+/;
/** Setup commands and shell syntax, which make poor names. */
const SETUP_COMMANDS =
  /^(?:cd|test|\.|source|export|set|ulimit|umask|sleep|command|true|:|mkdir|perl -e|for|case|fi|done|esac)(?:\s|$)|^[[})]|^$/;
/** Wrappers and interpreters, which run the program that follows them. */
export const WRAPPERS: ReadonlySet<string> = new Set(
  [
    'sudo',
    'nice',
    'ionice',
    'nohup',
    'exec',
    'env',
    'time',
    'timeout',
    'flock',
    'chronic',
    'cronic',
    'setsid',
    'eval',
  ].concat(['sh', 'bash', 'dash', 'zsh', 'python', 'python3', 'php', 'perl', 'ruby', 'node', 'java']),
);

/** Turns `/usr/bin/php /srv/app/artisan schedule:run` into `artisan-schedule-run`. '' if no word is suitable. */
export function nameOfCommand(command: string): string {
  const parts = command.split(/\n|&&|\|\|?|;/).map((part) =>
    part
      .replace(/(?:^|\s)#.*/, '')
      .trim()
      .replace(KEYWORDS, ''),
  );
  const part = parts.find((own) => !SETUP_COMMANDS.test(own)) ?? '';
  const words = part.split(/\s+/).filter((word) => !/^[A-Za-z_]\w*=/.test(word));
  const redirected = words.findIndex((word) => /^(?:\d|&)?[<>]/.test(word));
  const own = redirected < 0 ? words : words.slice(0, redirected);
  const first = own.findIndex((word) => !WRAPPERS.has(baseOf(word)) && isMeaningful(word));
  if (first < 0) return slug(baseOf(own[0] ?? ''));
  const [program = '', ...rest] = own.slice(first);
  return slug([baseOf(program), ...rest.filter(isMeaningful).map(baseOf)].slice(0, WORDS_MAX).join(' '));
}

export function slug(text: string, charactersMax = NAME_CHARACTERS_MAX): string {
  const words = text
    .normalize('NFKC')
    .toLowerCase()
    .split(/[^\p{Ll}\p{Lo}\p{Lm}0-9_]+/u);
  let name = '';
  for (const word of words.filter((own) => own !== '')) {
    const longer = name === '' ? [...word].slice(0, charactersMax).join('') : `${name}-${word}`;
    if (longer.length > charactersMax) break;
    name = longer;
  }
  return name;
}

export class NameAllocator {
  readonly #taken: Set<string>;
  /** By wanted name, the number to try next. Names are never released, so lower numbers stay taken. */
  readonly #nextNumbers = new Map<string, number>();

  constructor(taken: Iterable<string> = []) {
    this.#taken = new Set(taken);
  }

  has(name: string): boolean {
    return this.#taken.has(name);
  }

  take(wanted: string): string {
    const name = wanted === '' ? 'job' : wanted;
    let own = name;
    let number = this.#nextNumbers.get(name) ?? 2;
    for (; this.#taken.has(own); number += 1) own = `${name}-${number}`;
    this.#nextNumbers.set(name, number);
    this.#taken.add(own);
    return own;
  }
}

/** Excludes options, numbers, lock and log files, and shell expansions. */
function isMeaningful(word: string): boolean {
  return !/^[-+%"'$`(]|^[\d.:]+[smhd]?$|\.(?:lock|pid|log)$|^$/.test(word);
}

function baseOf(word: string): string {
  const base = word.replace(/["']/g, '').replace(/\/+$/, '').split('/').at(-1) ?? '';
  return base.replace(/\.(?:sh|bash|py|pl|php|rb|js|mjs|jar)$/, '');
}

/**
 * The subset of Go templates that Dkron users need for notifications: `{{.JobName}}`, `{{if eq .Success "true"}} …
 * {{else}} … {{end}}` and a few functions. Errors are reported when the template is parsed, not when a job fails.
 */
import { CodedError } from '../errors.ts';
import { tryParseJson } from '../json/try-parse.ts';
import { withNearestName } from './nearest-name.ts';

export type Values = Readonly<Record<string, string>>;

type Encode = (value: string) => string;

export interface Template {
  /** `encode` escapes each value for the output format. */
  readonly render: (values: Values, encode?: Encode) => string;
}

type Part =
  | { readonly type: 'text'; readonly text: string }
  | { readonly type: 'value'; readonly words: readonly string[] }
  | {
      readonly type: 'if';
      readonly words: readonly string[];
      readonly then: readonly Part[];
      readonly otherwise: readonly Part[];
    };

const CHARACTERS_MAX = 65_536;
const DEPTH_MAX = 20;

/** `names` lists the available variables. Throws `invalid`. */
export function parseTemplate(text: string, names: readonly string[]): Template {
  if (text.length > CHARACTERS_MAX) throw templateError(`more than ${CHARACTERS_MAX} characters`);
  const parts = new Parser(tokensOf(text), names).parts(0);
  return { render: (values, encode = (value) => value) => render(parts, values, encode) };
}

/** Literal text, or the words of an action. */
type Token = string | readonly string[];

function tokensOf(text: string): readonly Token[] {
  const [before = '', ...others] = text.split('{{');
  const tokens: Token[] = [before];
  for (const other of others) {
    const end = other.indexOf('}}');
    if (end < 0) throw templateError('{{ without }}');
    let action = other.slice(0, end);
    let after = other.slice(end + 2);
    // A hyphen trims the whitespace on its side.
    if (/^-\s/.test(action)) tokens.push(String(tokens.pop()).trimEnd());
    if (/\s-$/.test(action)) after = after.trimStart();
    action = action.replace(/^-(?=\s)/, '').replace(/(?<=\s)-$/, '');
    if (!/^\s*\/\*/.test(action)) tokens.push(action.match(/"(?:[^"\\]|\\.)*"|`[^`]*`|\||[^\s|"`]+/g) ?? []);
    tokens.push(after);
  }
  return tokens;
}

class Parser {
  readonly #tokens: readonly Token[];
  readonly #names: readonly string[];
  #position = 0;

  constructor(tokens: readonly Token[], names: readonly string[]) {
    this.#tokens = tokens;
    this.#names = names;
  }

  /** Parses up to the `else` or `end` of the enclosing branch. */
  parts(depth: number): readonly Part[] {
    if (depth > DEPTH_MAX) throw templateError(`more than ${DEPTH_MAX} nested {{if}} blocks`);
    const parts: Part[] = [];
    for (; this.#position < this.#tokens.length; this.#position += 1) {
      const token = this.#tokens[this.#position] ?? '';
      if (typeof token === 'string') {
        parts.push({ type: 'text', text: token });
        continue;
      }
      const [first, ...rest] = token;
      if (first === 'end' || first === 'else') {
        if (depth === 0) throw templateError(`{{${first}}} without a matching {{if}}`);
        return parts;
      }
      if (first === 'if') parts.push(this.#branch(rest, depth));
      else parts.push({ type: 'value', words: this.#checked(token) });
    }
    if (depth > 0) throw templateError('{{if}} without a matching {{end}}');
    return parts;
  }

  /** Leaves the position at the branch's `end`. */
  #branch(words: readonly string[], depth: number): Part {
    this.#checked(words);
    this.#position += 1;
    const then = this.parts(depth + 1);
    const [closing, second, ...rest] = this.#tokens[this.#position] ?? [];
    if (closing === 'end') return { type: 'if', words, then, otherwise: [] };
    if (second === 'if') return { type: 'if', words, then, otherwise: [this.#branch(rest, depth + 1)] };
    this.#position += 1;
    const otherwise = this.parts(depth + 1);
    if (this.#tokens[this.#position]?.[0] === 'else') throw templateError('more than one {{else}} in an {{if}} block');
    return { type: 'if', words, then, otherwise };
  }

  #checked(words: readonly string[]): readonly string[] {
    if (words.length === 0) throw templateError('an empty expression in {{ }}');
    for (const [index, word] of words.entries()) {
      const isFirst = index === 0 || words[index - 1] === '|';
      if (word === '|' ? !isFirst && index < words.length - 1 : isLiteral(word)) continue;
      const [known, named] = word.startsWith('.') ? [this.#names, word.slice(1)] : [Object.keys(FUNCTIONS), word];
      if (known.includes(named) && (isFirst || known === this.#names)) continue;
      throw templateError(`${withNearestName(word, known)}; there are ${known.join(', ')}`);
    }
    return words;
  }
}

function isLiteral(word: string): boolean {
  if (!word.startsWith('"')) return word.startsWith('`');
  return typeof tryParseJson(word) === 'string';
}

function templateError(what: string): CodedError {
  return new CodedError('invalid', `the template has ${what}`);
}

function render(parts: readonly Part[], values: Values, encode: Encode): string {
  const texts = parts.map((part) => {
    if (part.type === 'text') return part.text;
    const { text, isEscaped } = evaluate(part.words, values);
    if (part.type === 'value') return isEscaped ? text : encode(text);
    return render(isTrue(text) ? part.then : part.otherwise, values, encode);
  });
  return texts.join('');
}

function evaluate(words: readonly string[], values: Values): { readonly text: string; readonly isEscaped: boolean } {
  let result = { text: '', isEscaped: false };
  for (let from = 0; from < words.length;) {
    const bar = words.indexOf('|', from);
    const until = bar < 0 ? words.length : bar;
    const [first = '', ...rest] = words.slice(from, until);
    const own = rest.map((word) => wordValue(word, values));
    const call = Object.hasOwn(FUNCTIONS, first) ? FUNCTIONS[first] : undefined;
    // In a pipeline, the previous result is the function's last argument.
    result = call?.(from === 0 ? own : [...own, result.text]) ?? { text: wordValue(first, values), isEscaped: false };
    from = until + 1;
  }
  return result;
}

function wordValue(word: string, values: Values): string {
  if (word.startsWith('`')) return word.slice(1, -1);
  return word.startsWith('"') ? JSON.parse(word) : (values[word.slice(1)] ?? '');
}

/** `isEscaped` means that the text is already escaped and must not be escaped again. */
type TemplateFunction = (values: readonly string[]) => { readonly text: string; readonly isEscaped: boolean };

/** Named as in Go's `text/template`. `json` is an addition. */
const FUNCTIONS: Readonly<Record<string, TemplateFunction>> = {
  eq: ([value = '', ...others]) => truth(others.includes(value)),
  ne: ([value, other]) => truth(value !== other),
  not: ([value = '']) => truth(!isTrue(value)),
  and: (values) => plain(values.find((value) => !isTrue(value)) ?? values.at(-1) ?? ''),
  or: (values) => plain(values.find(isTrue) ?? values.at(-1) ?? ''),
  html: ([value = '']) => escaped(value.replace(/[&<>"']/g, (mark) => `&#${mark.charCodeAt(0)};`)),
  js: ([value = '']) => escaped(insideJson(value)),
  json: ([value = '']) => escaped(JSON.stringify(value)),
  urlquery: ([value = '']) => escaped(encodeURIComponent(value)),
  printf: ([format = '', ...values]) => {
    const left = [...values];
    const isQuoted = format.includes('%q');
    const text = format.replace(/%([%sqv])/g, (_all, verb: string) => {
      if (verb === '%') return '%';
      const value = left.shift() ?? '';
      return verb === 'q' ? JSON.stringify(value) : value;
    });
    return { text, isEscaped: isQuoted };
  },
};

/** Escapes a value for use inside a JSON string. */
export function insideJson(value: string): string {
  return JSON.stringify(value).slice(1, -1);
}

/** Unlike Go, treats "false" as false. Dkron's `Success` is a string, so that is what template authors intend. */
function isTrue(text: string): boolean {
  return text !== '' && text !== 'false';
}

function plain(text: string) {
  return { text, isEscaped: false };
}

function escaped(text: string) {
  return { text, isEscaped: true };
}

function truth(value: boolean) {
  return plain(String(value));
}

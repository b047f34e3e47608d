/**
 * Resolves secret references in a job's options, headers and variables: `secret:NAME` as a whole value, or
 * `${secret:NAME}` within a string. An extra leading `$` escapes either form.
 *
 * Whether a value is a reference depends on that value alone, never on its neighbours. Permissions are checked on the
 * values that a caller supplies, and these are later combined with values of the job and of other callers.
 */

import { isJson } from '../../base/text/decode.ts';
import { kindOf } from '../executor-kinds/executor-kinds.ts';
import { RECORD_NAME_PATTERN } from '../names.ts';
import { parseHeaders } from '../options/http-options.ts';
import type { ExecutorConfig } from '../options/option-reader.ts';
import type { Json } from '../values/field-types.ts';
import { isObjectText, readVariables, writeVariables } from '../values/variables.ts';
import { mentionsSecrets } from './mentions.ts';

export { mentionsSecrets };

/** The most secrets per job. This many of maximum size still fit into the message that dispatches an attempt. */
export const SECRETS_MAX = 32;

export type SecretResolver = (name: string) => string;

/** Writes the changed `value` of the JSON string `token`. */
type Spelling = (token: string, value: string) => string;

/** The state machine stores what it makes of references, so its spelling is part of the feature level. */
const canonical: Spelling = (_token, value) => JSON.stringify(value);

/** Keeps the token's own JSON escapes, such as `\u00e9`, if only `$` signs were added or removed. */
const asWritten: Spelling = (token, value) => {
  if (!/\\[u/]/.test(token)) return JSON.stringify(value);
  // Compare from the end, because an escape's extra `$` signs come first.
  let text = '';
  let end = value.length;
  for (const unit of (token.slice(1, -1).match(/\\u.{4}|\\?./gs) ?? []).toReversed()) {
    const char = unit.length === 1 ? unit : (JSON.parse(`"${unit}"`) as string);
    for (; char !== '$' && value[end - 1] === '$'; end -= 1) text = `$${text}`;
    if (char === value[end - 1]) {
      text = unit + text;
      end -= 1;
    } else if (char !== '$') return JSON.stringify(value);
  }
  return `${JSON.stringify(value.slice(0, end)).slice(0, -1)}${text}"`;
};

/** Returns the referenced secrets in order of appearance. */
export function secretNames(executor: string, config: ExecutorConfig): readonly string[] {
  const names = new Set<string>();
  withSecrets(executor, config, (name) => {
    names.add(name);
    return '';
  });
  return [...names];
}

export function secretNamesIn(text: string): readonly string[] {
  const names = new Set<string>();
  fillText(text, (name) => {
    names.add(name);
    return '';
  });
  return [...names];
}

/** Returns the options that an executor gets. Text from `escapeExactly` is restored character for character. */
export function resolveOptions(executor: string, config: ExecutorConfig, fill: SecretResolver): ExecutorConfig {
  return withSecrets(executor, config, fill, asWritten);
}

/** Substitutes secrets, except in options that become a command line, which every user on the machine can read. */
export function withSecrets(
  executor: string,
  config: ExecutorConfig,
  fill: SecretResolver,
  spell: Spelling = canonical,
): ExecutorConfig {
  const filled = Object.entries(config).map(([name, value]) => {
    // Check the decoded variables too, because merging them with others re-encodes them.
    const decoded = name === 'env' && typeof value === 'string' ? readVariables(value) : null;
    return [name, mentionsSecrets(value, decoded) ? fillOption(executor, name, value, fill, spell) : value] as const;
  });
  return Object.fromEntries(filled);
}

function fillOption(executor: string, name: string, value: Json, fill: SecretResolver, spell: Spelling): Json {
  const option = optionOf(executor, name);
  if (option?.isCommandLine === true) return value;
  if (typeof value !== 'string') return mapTexts(value, (text) => fillText(text, fill, spell));
  if (option?.type === 'base64') {
    const only = WHOLE.exec(withoutBraces(value))?.[2];
    return only === undefined ? value : Buffer.from(fill(only)).toString('base64');
  }
  return (
    (name === 'env' ? fillVariables(value, fill, spell) : name === 'headers' ? fillHeaders(value, fill) : undefined) ??
    fillText(value, fill, spell)
  );
}

/** Returns the stored form of the options: a reference in a base64 option has no braces. */
export function withShortReferences(executor: string, config: ExecutorConfig): ExecutorConfig {
  const short = Object.entries(config).flatMap(([name, value]) =>
    typeof value === 'string' && optionOf(executor, name)?.type === 'base64' && value.includes('{secret:')
      ? [[name, withoutBraces(value)] as const]
      : [],
  );
  return short.length === 0 ? config : { ...config, ...Object.fromEntries(short) };
}

function withoutBraces(text: string): string {
  return text.trim().replace(/^\$\{(.*)\}$/, '$1');
}

export function optionOf(executor: string, name: string) {
  const options = kindOf(executor)?.options ?? {};
  return Object.hasOwn(options, name) ? options[name] : undefined;
}

function mapTexts(value: Json, change: (text: string) => string): Json {
  if (typeof value === 'string') return change(value);
  if (value === null || typeof value !== 'object') return value;
  if (Array.isArray(value)) return value.map((item) => mapTexts(item, change));
  return Object.fromEntries(Object.entries(value).map(([name, own]) => [name, mapTexts(own, change)]));
}

/** Resolves each variable separately, since a secret may contain a comma. Returns undefined for invalid JSON. */
function fillVariables(text: string, fill: SecretResolver, spell: Spelling): string | undefined {
  const variables = readVariables(text);
  if (typeof variables === 'string') {
    if (isObjectText(text)) return undefined;
    // The text does not parse as pairs, as when a secret holds whole pairs (`${secret:variables},A=1`). Resolve each
    // part.
    return text.replace(PAIR, (_all, name: string = '', value: string) => name + fillText(value, fill, spell));
  }
  return writeVariables(
    Object.fromEntries(Object.entries(variables).map(([name, own]) => [name, fillText(own, fill, spell)])),
  );
}

function fillHeaders(text: string, fill: SecretResolver): string | undefined {
  const headers = parseHeaders(text.trim());
  return headers && JSON.stringify(headers.map(([name, value]) => `${name}: ${fillText(value, fill)}`));
}

/** Substitutes secrets in a string. If the string is JSON, the values are escaped accordingly. */
export function fillText(text: string, fill: SecretResolver, spell: Spelling = canonical): string {
  const [, dollars = '', only] = WHOLE.exec(text.trim()) ?? [];
  if (only !== undefined) return dollars === '' ? fill(only) : text.replace('$', '');
  if (isJsonText(text)) return mapJsonStrings(text, (own) => fillText(own, fill, spell), spell);
  return text.replace(INSIDE, (all: string, signs: string, name: string, at: number) => {
    const kept = '$'.repeat(Math.floor(signs.length / 2));
    if (signs.length % 2 === 0) return `${kept}{secret:${name}}`;
    const isInUrl = /:\/\/[^/?#,\s]*$/.test(text.slice(0, at)) && /^[^/?#,\s]*@/.test(text.slice(at + all.length));
    return kept + (isInUrl ? encodeURIComponent(fill(name)) : fill(name));
  });
}

function mapJsonStrings(json: string, change: (text: string) => string, spell: Spelling): string {
  return json.replace(JSON_STRING, (token) => {
    // Test the raw text, as `mentionsSecrets` does, so that the escaped `\u0073ecret:NAME` is never a reference.
    if (!token.includes('secret:')) return token;
    const own = JSON.parse(token) as string;
    const changed = change(own);
    return changed === own ? token : spell(token, changed);
  });
}

/** Escapes a string by adding only `$` signs, so that `resolveOptions` returns it unchanged. */
export function escapeExactly(text: string): string {
  return isJsonText(text) ? mapJsonStrings(text, escapeExactly, asWritten) : escapeReferences(text);
}

/** The inverse of `escapeExactly`, for a string without references. */
export function unescapeExactly(text: string): string {
  return fillText(text, () => '', asWritten);
}

/** Escapes a string so that `fillText` returns it, or equivalent JSON if it is JSON. */
export function escapeReferences(text: string): string {
  if (WHOLE.test(text.trim())) return text.replace('secret:', () => '$secret:');
  if (isJsonText(text)) {
    return text.replace(JSON_STRING, (token) => {
      const own = JSON.parse(token) as string;
      const kept = escapeReferences(own);
      return kept === own ? token : JSON.stringify(kept);
    });
  }
  return text.replace(INSIDE, (_all, signs: string, name: string) => `${signs}${signs}{secret:${name}}`);
}

function isJsonText(text: string): boolean {
  return /^\s*[[{]/.test(text) && isJson(text);
}

/** Returns texts that look like references but are not resolved: in a command line, or with an invalid name. */
export function unresolvedReferences(executor: string, config: ExecutorConfig): readonly string[] {
  if (!mentionsSecrets(config)) return [];
  const read = secretNames(executor, config);
  const texts = JSON.stringify(config).match(/(?<=["=]|: )secret:[^\s"'\\,]+|(?<!\$)\$\{secret:[^\s"'\\}]*\}/g) ?? [];
  return [...new Set(texts)].filter((text) => !read.includes(text.replace(/^(\$\{)?secret:|\}$/g, '')));
}

const WHOLE = new RegExp(`^(\\$*)secret:(${RECORD_NAME_PATTERN})$`);
/** Without the lookbehind, a long run of `$` would take quadratic time. */
const INSIDE = new RegExp(`(?<!\\$)(\\$+)\\{secret:(${RECORD_NAME_PATTERN})\\}`, 'g');
const PAIR = /(?<=^|,)(\s*\w+=)?([^,]*)/g;
const JSON_STRING = /"[^"\\]*(?:\\.[^"\\]*)*"/g;

/**
 * Finds and masks plaintext secrets in a job. They are recognised by the names of options, variables and headers (such
 * as `saslPassword`, `API_KEY` and `Authorization`) and by their position in a URL.
 */

import { tryParseJson } from '../../base/json/try-parse.ts';
import { depthOfJson } from '../../base/text/json-depth.ts';
import { MASK } from '../../base/text/mask-sign.ts';
import { isJsonMap, type Json } from '../values/field-types.ts';
import { readVariables, writeVariables } from '../values/variables.ts';
import { mentionsSecrets } from './mentions.ts';

export type OnSecretFound = (path: string, secret: string) => void;

/** Replaces secrets with `***`. `path` ends with the option name, as in `executor_config.url`. */
export function withoutPlainSecrets(path: string, value: Json, found: OnSecretFound = () => {}): Json {
  if (typeof value === 'string') return hideText(path, value, found);
  if (Array.isArray(value)) return value.map((item) => withoutPlainSecrets(path, item, found));
  if (INPUT_PATH.test(path)) return hideInput(path, value, found);
  if (!isJsonMap(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, own]) => [name, withoutPlainSecrets(`${path}.${name}`, own, found)]),
  );
}

export function plainSecrets(path: string, value: Json): readonly string[] {
  const paths = new Set<string>();
  withoutPlainSecrets(path, value, (one) => paths.add(one));
  return [...paths];
}

/** Returns the paths of secrets that are already masked, as in a job that was read without permission to see them. */
export function maskedSecrets(path: string, value: Json): readonly string[] {
  const paths = new Set<string>();
  withoutPlainSecrets(path, value, (one, secret) => {
    if (secret.trim() === MASK) paths.add(one);
  });
  return [...paths];
}

const INPUT_PATH = /^inputs\.[^.]+$/;

/** Masks an input's number, or its declared default. A list of `allowed` values is a menu for callers, and no secret. */
function hideInput(path: string, value: Json, found: OnSecretFound): Json {
  if (typeof value === 'number') return hideText(path, String(value), found) === MASK ? MASK : value;
  if (!isJsonMap(value) || value['default'] === undefined || value['allowed'] !== undefined) return value;
  return { ...value, default: withoutPlainSecrets(path, value['default'], found) };
}

function hideText(path: string, text: string, found: OnSecretFound): string {
  const name = path.slice(path.lastIndexOf('.') + 1);
  if (isSecretName(name)) {
    if (text.trim() === '' || BOOLEAN_VALUE.test(text) || mentionsSecrets(text)) return text;
    found(path, text);
    return MASK;
  }
  const inside = (name === 'env' && hideVariables(path, text, found)) || hideJson(path, text, found);
  if (inside !== undefined) return inside;
  // One pattern may match a secret that another has just masked.
  const report = (secret: string): void => {
    if (secret !== MASK || text.includes(MASK)) found(path, secret);
  };
  const lines =
    name === 'headers' ? hideHeaders(path, text, found) : name === 'command' ? hideInCommand(text, report) : text;
  return hideInUrls(lines, name === 'command', report);
}

/** In a command, `$PASS` is a shell variable and not a secret. */
function hideInUrls(text: string, isCommand: boolean, found: (secret: string) => void): string {
  const hide = (all: string, shown: string, secret: string): string => {
    if (mentionsSecrets(secret) || (isCommand && secret.startsWith('$'))) return all;
    found(secret);
    return all.replace(`${shown}${secret}`, () => `${shown}${MASK}`);
  };
  return text
    .replace(URL_PASSWORD, hide)
    .replace(IN_QUERY, (all, shown: string, name: string, secret: string) =>
      isSecretName(name) ? hide(all, shown, secret) : all,
    );
}

/** Returns undefined if the text is not a list of variables. */
function hideVariables(path: string, text: string, found: OnSecretFound): string | undefined {
  const variables = readVariables(text);
  if (typeof variables === 'string') return undefined;
  const hidden = withoutPlainSecrets(path, variables, found) as typeof variables;
  return JSON.stringify(hidden) === JSON.stringify(variables) ? text : writeVariables(hidden);
}

/** JSON inside a string has no nesting limit. Beyond this depth it is masked whole, since the search is recursive. */
const SEARCH_DEPTH_MAX = 100;

/** Returns undefined if the text is not a JSON object or array. */
function hideJson(path: string, text: string, found: OnSecretFound): string | undefined {
  if (!/^\s*[[{]/.test(text)) return undefined;
  const value = tryParseJson<Json>(text);
  if (value === undefined) return undefined;
  if (depthOfJson(text) > SEARCH_DEPTH_MAX) return MASK;
  const isLines = Array.isArray(value) && path.endsWith('.headers');
  const hidden = isLines
    ? (value as readonly Json[]).map((line) => (typeof line === 'string' ? hideHeaders(path, line, found) : line))
    : withoutPlainSecrets(path, value, found);
  return JSON.stringify(hidden) === JSON.stringify(value) ? text : JSON.stringify(hidden);
}

function hideHeaders(path: string, text: string, found: OnSecretFound): string {
  return text.replace(HEADER, (all, before: string, name: string, value: string) => {
    if (!isSecretName(name) || mentionsSecrets(value)) return all;
    found(`${path}.${name}`, value);
    return `${before}${MASK}`;
  });
}

/** The user name may be empty. */
const URL_PASSWORD = /(:\/\/[^/?#\s:@]*:)([^/?#\s@]+)@/g;
const IN_QUERY = /([?&]([\w.-]+)=)([^&#\s"']+)/g;
const HEADER = /^(\s*([\w-]+)\s*:\s*)(\S.*)$/gm;

/**
 * Masks the secrets in `PASS=x`, `--password x`, `-H 'X-Api-Key: x'`, `curl -u me:x` and `mysql -px`, and calls `found`
 * for each. Shell expansions such as `PASS=$1` are not secrets.
 */
function hideInCommand(text: string, found: (secret: string) => void): string {
  const hide = (all: string, before: string, value: string): string => {
    const secret = value.replace(/^(["'])(.*)\1$/s, '$2');
    const isFilledIn = !value.startsWith("'") && /[$`]/.test(value);
    if (secret.trim() === '' || isFilledIn || BOOLEAN_VALUE.test(secret)) return all;
    found(secret);
    return `${before}${MASK}`;
  };
  const named = [ASSIGNED, FLAG, HEADER_FLAG].reduce(
    (line, form) =>
      line.replace(form, (all: string, before: string, name: string, value: string) =>
        isSecretName(name) ? hide(all, before, value) : all,
      ),
    text,
  );
  return PROGRAMS.reduce((line, form) => line.replace(form, hide), named);
}

const VALUE = `("[^"]*"|'[^']*'|[^\\s;&|)"'<>]+)`;
const ASSIGNED = new RegExp(`((?:^|[\\s;&|("'])-{0,2}([A-Za-z_][\\w.-]*)=)${VALUE}`, 'g');
const FLAG = new RegExp(`(\\s--?([A-Za-z][\\w-]*)\\s+)(?!-)${VALUE}`, 'g');
const HEADER_FLAG = /((?:-H|--header)[\s=]*["']?([\w-]+)\s*:\s*)([^"'\n]+)/g;

/** Password flags of specific programs. The search distance is bounded, as a line may repeat the program name. */
const PROGRAMS: readonly RegExp[] = [
  /(\bcurl\b[^\n;|&]{0,500}?\s(?:-u|--user)[\s=]*["']?[^\s:"'$]+:)([^\s"']+)/g,
  new RegExp(`(\\b(?:mysql|mariadb)[\\w-]*\\b[^\\n;|&]{0,500}?\\s-p)${VALUE}`, 'g'),
  new RegExp(`(\\bsshpass\\s+-p\\s*)${VALUE}`, 'g'),
];

/** Matches `API_KEY`, `DBPASS`, `saslPassword` and `X-Auth-Token`, but not `key`, `passwordFile` or `COMPASS`. */
export function isSecretName(name: string): boolean {
  const words =
    name
      .replace(/([a-z0-9])([A-Z])/g, '$1 $2')
      .toLowerCase()
      .match(/[a-z]+/g) ?? [];
  const last = words.at(-1) ?? '';
  const hasSecretSuffix = words.length > 1 && SECRET_SUFFIXES.has(last);
  return hasSecretSuffix || SECRET_WORD.test(words.join('')) || (SHORT.test(last) && !FALSE_POSITIVES.test(last));
}

/** A boolean value, as in `USE_AUTH=true`, is not a secret. */
const BOOLEAN_VALUE = /^\s*(?:true|false|yes|no|on|off)\s*$/i;

const SECRET_WORD =
  /(passwords?|passwd|passwort|kennwort|passphrase|passcode|passkey|secret|token|credentials?|creds|authorization|cookie|jwt|(api|access|secret|private|master)key)$/;
const SECRET_SUFFIXES: ReadonlySet<string> = new Set(['key', 'pass', 'pwd', 'auth']);
const SHORT = /(pass|pwd|pw)$/;
/** False positives: the shell's working directory, and ordinary words that end in "pass". */
const FALSE_POSITIVES =
  /^(old)?pwd$|(com|by|tres|sur|over|under|low|high|band|all|first|second|last|single|multi|one|two)pass$/;

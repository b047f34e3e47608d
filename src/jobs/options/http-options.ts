/** Parses the options of the `http` executor, which are compatible with Dkron's. */

import { tryParseJson } from '../../base/json/try-parse.ts';
import { PATTERN_SYNTAX, type Pattern, parsePattern } from './go-regexp.ts';
import {
  BOOLEAN_SYNTAX,
  type ExecutorConfig,
  OptionReader,
  type OptionsRead,
  parseGoBool,
  secondsOrDuration,
} from './option-reader.ts';
import { DEFAULT_STATUS_CLASS, parseStatusCodes } from './status-codes.ts';

export interface TlsOptions {
  readonly verifyPeer: boolean;
  readonly rootsFile: string;
  readonly certificateFile: string;
  readonly keyFile: string;
}

export type Headers = readonly (readonly [name: string, value: string])[];

export interface HttpOptions {
  readonly method: string;
  readonly url: URL;
  readonly headers: Headers;
  readonly body: string;
  /** At most `TIMEOUT_MS_MAX`. */
  readonly timeoutMs: number;
  /** The status codes and classes that count as success. */
  readonly codesExpected: readonly string[];
  /** Even redirects to another resource, or those that turn the request into a GET. */
  readonly followsAllRedirects: boolean;
  /** Only the syntax is checked here. Matching can take arbitrarily long, so it happens elsewhere. */
  readonly bodyPattern: Pattern | null;
  readonly isDebug: boolean;
  /** The response is JSON and becomes the run's result. */
  readonly isResult: boolean;
  readonly tls: TlsOptions;
}

const TIMEOUT_MS = 30_000;
/** Timers store milliseconds in 31 bits, which is almost 25 days. */
export const TIMEOUT_MS_MAX = 2 ** 31 - 1;

export function readHttpOptions(config: ExecutorConfig): OptionsRead<HttpOptions> {
  const reader = new OptionReader('http', config);
  reader.needed('method');
  const method = reader.parsed('method', parseMethod, 'an HTTP method, such as GET') ?? '';
  reader.needed('url');
  const url = reader.parsed('url', parseUrl, 'an address that begins with http:// or https://') ?? PLACEHOLDER_URL;
  const headers = reader.parsed('headers', parseHeaders, HEADERS_SYNTAX) ?? [];
  const body = reader.text('body');
  const timeoutMs = reader.parsed('timeout', parseTimeout, TIMEOUT) ?? TIMEOUT_MS;
  const codesExpected = reader.parsed('expectCode', parseStatusCodes, CODES) ?? [DEFAULT_STATUS_CLASS];
  const followsAllRedirects = reader.parsed('redirectToGet', parseGoBool, BOOLEAN_SYNTAX) ?? false;
  const bodyPattern = readPattern(reader);
  // As in Dkron, any non-empty value enables it, even `false`.
  const isDebug = reader.text('debug') !== '';
  const isResult = reader.parsed('result', parseGoBool, BOOLEAN_SYNTAX) ?? false;
  const tls = {
    verifyPeer: !(reader.parsed('tlsNoVerifyPeer', parseGoBool, BOOLEAN_SYNTAX) ?? false),
    rootsFile: reader.text('tlsRootCAsFile'),
    certificateFile: reader.text('tlsCertificateFile'),
    keyFile: reader.text('tlsCertificateKeyFile'),
  };
  const checks = { codesExpected, followsAllRedirects, bodyPattern };
  return reader.result({ method, url, headers, body, timeoutMs, ...checks, isDebug, isResult, tls });
}

/** No shell expands a URL. The credentials are skipped, because a password may contain `$` and must not be shown. */
export function urlVariableWarnings({ url = '' }: ExecutorConfig): readonly string[] {
  const [variable] = URL_VARIABLE.exec(String(url).replace(/\/\/[^/?#]*@/, '//')) ?? [];
  if (variable === undefined) return [];
  return [
    `${variable} in executor_config.url is not replaced, and is sent as written: fill it in before you save the job, for example with envsubst`,
  ];
}

function parseMethod(text: string): string | undefined {
  return TOKEN.test(text) && text.length <= METHOD_CHARACTERS_MAX ? text.toUpperCase() : undefined;
}

function parseUrl(text: string): URL | undefined {
  return /^https?:\/\//i.test(text) && URL.canParse(text) ? new URL(text) : undefined;
}

export function parseHeaders(text: string): Headers | undefined {
  const headers: [string, string][] = [];
  for (const line of headerLines(text) ?? [INVALID_HEADER]) {
    if (line.trim() === '') continue;
    // Split at the first colon, since values may contain more.
    const at = line.indexOf(':');
    const name = line.slice(0, Math.max(at, 0)).trim();
    const value = line.slice(at + 1).trim();
    if (!TOKEN.test(name) || !HEADER_VALUE.test(value)) return undefined;
    headers.push([name, value]);
  }
  return headers;
}

/** Accepts a JSON list of lines (Dkron's format), a JSON object, or plain lines. */
function headerLines(text: string): readonly string[] | undefined {
  if (!/^[[{]/.test(text)) return text.split('\n');
  const value = tryParseJson(text);
  if (value === undefined) return undefined;
  const lines: readonly unknown[] = Array.isArray(value)
    ? value
    : // A repeated header has a list of values.
      Object.entries(value as object).flatMap(([name, own]) =>
        [own].flat().map((one) => (typeof one === 'object' ? one : `${name}: ${one}`)),
      );
  const texts = lines.filter((line) => typeof line === 'string');
  return texts.length === lines.length ? texts : undefined;
}

/** Accepts seconds, as Dkron does, or a duration, which Dkron would replace with its default. */
function parseTimeout(text: string): number | undefined {
  const timeoutMs = secondsOrDuration(text);
  if (timeoutMs === undefined || !(timeoutMs >= 0 && timeoutMs <= TIMEOUT_MS_MAX)) return undefined;
  return timeoutMs === 0 ? TIMEOUT_MS_MAX : Math.max(1, Math.round(timeoutMs));
}

function readPattern(reader: OptionReader): Pattern | null {
  const text = reader.text('expectBody');
  if (text === '') return null;
  const read = parsePattern(text);
  if (read.type === 'pattern') return read.pattern;
  reader.addError('expectBody', PATTERN_SYNTAX, read.message);
  return null;
}

const PLACEHOLDER_URL = new URL('http://localhost/');
const TOKEN = /^[A-Za-z0-9!#$%&'*+.^_`|~-]+$/;
const METHOD_CHARACTERS_MAX = 20;
const HEADER_VALUE = /^[\t\x20-\x7e\x80-\xff]*$/;
const INVALID_HEADER = ':';
export const HEADERS_SYNTAX = 'lines of "Name: value", or a JSON list of them, such as ["Accept: text/plain"]';
const TIMEOUT = 'seconds, such as 30, or a duration such as 90s; at most 24 days; 0 for no limit';
/** Without braces, only a whole upper-case name at the start of the host or a path segment: OData has `?$filter`. */
const URL_VARIABLE = /\$\{(?!secret:)[A-Za-z_][^{}\s]{0,100}\}|(?<=\/)\$[A-Z][A-Z0-9_]{0,100}\b/;
const CODES = 'comma-separated status codes or classes, such as 200,206 or 2xx';

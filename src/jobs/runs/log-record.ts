/**
 * Reduces a JSON or logfmt line to its message and error, without the fields that differ between runs. Lines are
 * scanned, not parsed, because either end may be cut off.
 */
import { exceptionMessage } from './exception-message.ts';

export interface LogRecord {
  /** The message and its causes, or '' if the record has only a level. */
  readonly text: string;
  /** Undefined if the record has neither a level nor an error field. */
  readonly isError: boolean | undefined;
}

/** The key is in lower case, with dots between the names of nested objects. */
type Field = readonly [key: string, value: string];

interface ScannedLine {
  readonly before: string;
  readonly fields: readonly Field[];
  readonly after: string;
}

const JSON_TOKEN = /"([\w@.-]+)"\s*:\s*(?:\[\s*)?("(?:[^"\\]|\\.)*"?|[\w.+-]+|\{)|[{}]/g;
/** An unquoted value reaches to the next key. structlog uses single quotes. */
const LOGFMT_PAIR = /(?<!\S)([a-z_@][\w.-]*)=("(?:[^"\\]|\\.)*"?|'(?:[^'\\]|\\.)*'?|.*?(?=\s[\w@.-]+=|$))/gi;
const DEPTH_MAX = 8;
/** Objects in which some libraries put the whole record. */
const WRAPPER = /^(?:fields|record|log)\./;

/** The first that is present applies. Serilog's templates come first, since they contain no values. */
const MESSAGE_KEYS = [
  '@mt',
  'messagetemplate',
  'msg',
  'message',
  '@m',
  '@message',
  'renderedmessage',
  'event',
  'text',
  'log',
  'description',
];
const ERROR_KEY =
  /^(?:err|errors?|exception|exc_info|@x)(?:\.cause|\.error)*(?:[._]?(?:message|msg|type|name|code|detail|value|exc_type|exc_value))?$/;
const DETAIL_KEY = /^(?:reason|cause|title|detail|code|step|stage|phase|op|operation)$/;
const STATUS_KEY = /^(?:(?:err|error|res|response|http)[._])*(?:status_?(?:code)?|code)$/;
const LEVEL_KEY = /^(?:@?level|level\.?name|loglevel|lvl|severity|@l)$/;
/** pino and bunyan use 50 and 60, Monolog 400 to 600. */
const ERROR_LEVEL = /^(?:err|eror|exception|fatal|crit|d?panic|alert|emerg|severe|[56]0$|[456]\d0$)/i;
const NO_VALUE = /^(?:null|none|<nil>|true|false|0|)$/i;

/** Undefined for other lines. With `isCut`, the line may start in the middle of a value. */
export function readLogRecord(line: string, isCut = false): LogRecord | undefined {
  const [json, logfmt] = [scanJson(line), scanLogfmt(line)];
  // Either format can occur in a value of the other.
  const [outer, inner] = logfmt.before.length < json.before.length && !isCut ? [logfmt, json] : [json, logfmt];
  return recordOf(outer, isCut) ?? recordOf(inner, isCut);
}

function scanJson(line: string): ScannedLine {
  const fields: Field[] = [];
  const path: string[] = [];
  let [start, end] = [line.length, line.length];
  for (const { 0: token, 1: key, 2: value = token, index } of line.matchAll(JSON_TOKEN)) {
    [start, end] = [Math.min(start, index), index + token.length];
    if (value === '}') path.pop();
    else if (value === '{') path.push(key === undefined && path.length === 0 ? '' : `${key ?? ''}.`);
    else if (path.length < DEPTH_MAX) fields.push(fieldOf(path.join('') + key, value));
  }
  return { before: line.slice(0, start), fields, after: path.length === 0 ? line.slice(end) : '' };
}

function scanLogfmt(line: string): ScannedLine {
  const pairs = [...line.matchAll(LOGFMT_PAIR)];
  const fields = pairs.map(([, key = '', value = '']) => fieldOf(key, value));
  // Plain text contains pairs too, as in `rpc error: code=14`.
  const hasProse =
    pairs.some(([, , value = '']) => /^[^"'].*\s\S/.test(value)) && !fields.some(([key]) => LEVEL_KEY.test(key));
  const isRecord = !hasProse && fields.some(([key]) => MESSAGE_KEYS.includes(key) || ERROR_KEY.test(key));
  const before = line.slice(0, pairs[0]?.index);
  return { before, fields: isRecord ? fields : [], after: line.slice(before.length).replace(LOGFMT_PAIR, '') };
}

function fieldOf(key: string, value: string): Field {
  return [key.toLowerCase().replace(WRAPPER, ''), unquote(value).trim()];
}

const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t' };

function unquote(value: string): string {
  const [, , content] = /^(["'])(.*?)\1?$/.exec(value) ?? [];
  if (content === undefined) return value;
  // Control characters stay escaped.
  return content.replace(/\\(u(?!00[0189])[\da-fA-F]{4}|[nrt"'\\/])/g, (_, code: string) =>
    code.length > 1 ? String.fromCharCode(Number.parseInt(code.slice(1), 16)) : (ESCAPES[code] ?? code),
  );
}

function recordOf(
  { before, fields, after }: ScannedLine,
  isCut: boolean,
  describe: (value: string) => string = describeValue,
): LogRecord | undefined {
  if (fields.length === 0) return undefined;
  const valuesOf = (isWanted: (key: string) => boolean): readonly string[] =>
    fields.flatMap(([key, value]) => (isWanted(key) && !NO_VALUE.test(value) ? value : []));
  const [message = ''] = MESSAGE_KEYS.flatMap((name) => valuesOf((key) => key === name));
  const errors = valuesOf((key) => ERROR_KEY.test(key));
  const details = valuesOf((key) => DETAIL_KEY.test(key));
  const status = valuesOf((key) => STATUS_KEY.test(key)).find((value) => /^[45]\d\d$/.test(value));
  // Serilog's compact format omits the level `Information`.
  const [level = valuesOf((key) => key === '@t')[0] && 'info'] = valuesOf((key) => LEVEL_KEY.test(key));
  const content = [message, ...errors, ...details, status ? `status ${status}` : ''].filter(Boolean).map(describe);
  const isError = level === undefined ? errors.length > 0 || undefined : ERROR_LEVEL.test(level);
  if (content.length === 0) return level === undefined ? undefined : { text: '', isError };
  const parts = [...new Set([isCut ? '' : before.trim().replace(/:$/, ''), ...content, after.trim()])];
  // A message often repeats its error.
  const distinct = parts.filter((part) => !parts.some((other) => other !== part && other.includes(part)));
  return { text: distinct.join(': '), isError };
}

/** A value may quote a JSON response, which is read one level deep. */
function describeValue(value: string): string {
  const line = headline(value);
  return recordOf(scanJson(line), false, headline)?.text || line;
}

/** The message of a stack trace, or else the first line. A template's holes lose their braces, which would read as JSON. */
function headline(value: string): string {
  return (exceptionMessage(value) ?? value.split(/[\r\n]/)[0] ?? '').replace(/\{[@$]?(\w+)(?::[\w.-]+)?\}/g, '<$1>');
}

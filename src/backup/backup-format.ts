/**
 * The backup format: gzipped JSON Lines, readable with `zcat` and `jq`.
 *
 *   {"carillon":"backup","format":1,"cluster":"dev","index":4711,…}      head
 *   {"key":"job/00000000000000-2","row":[2,{"type":"job",…}]}           state rows, in key order
 *   {"execution":"0-2-s1795570998000-0-1","output":"aGVsbG8K"}          outputs in base64; null if no server had it
 *   {"rows":812,"outputs":1,"missing":0,"sha256":"9f86…"}               end, with the SHA-256 of all earlier lines
 */
import { CodedError } from '../base/errors.ts';
import { tryParseJson } from '../base/json/try-parse.ts';

const BACKUP_FORMAT = 1;

export interface BackupHead {
  readonly format: 1;
  /** The format of the rows. Absent for data format 1. */
  readonly dataFormat?: 2;
  readonly cluster: string;
  readonly uuid: string;
  /** The last log entry applied to the rows. */
  readonly index: number;
  /** The leader's timestamp on that entry; no row was written later. */
  readonly loggedMs: number;
  /** The hash of all rows in that state; see `hashRow`. */
  readonly rowHash: number;
  readonly featureLevel: number;
  /** The version of the build that wrote the file. */
  readonly version: string;
  /** The backup has only jobs and their pauses, calendars, and cluster settings, limits and pauses. */
  readonly isJobsOnly: boolean;
  readonly hasOutputs: boolean;
}

export interface BackupRow {
  readonly key: string;
  /** JSON, as written by `encodeRow`. */
  readonly value: string;
}

export interface BackupOutput {
  readonly execution: string;
  /** Null if no server had the output when the backup was taken. */
  readonly bytes: Uint8Array | null;
}

export interface BackupEnd {
  readonly rows: number;
  readonly outputs: number;
  /** The number of outputs that no server had. */
  readonly missing: number;
  /** The hex digest of all earlier lines. */
  readonly sha256: string;
}

export type BackupItem =
  | { readonly type: 'head'; readonly head: BackupHead }
  | { readonly type: 'row'; readonly row: BackupRow }
  | { readonly type: 'output'; readonly output: BackupOutput }
  | { readonly type: 'end'; readonly end: BackupEnd };

export function writeItem(item: BackupItem): string {
  switch (item.type) {
    case 'head':
      return `${JSON.stringify({ carillon: 'backup', ...item.head })}\n`;
    case 'row':
      return `{"key":${JSON.stringify(item.row.key)},"row":${item.row.value}}\n`;
    case 'output': {
      const { execution, bytes } = item.output;
      const output = bytes === null ? null : Buffer.from(bytes).toString('base64');
      return `${JSON.stringify({ execution, output })}\n`;
    }
    case 'end':
      return `${JSON.stringify(item.end)}\n`;
  }
}

export function readItem(line: string): BackupItem | undefined {
  if (line.startsWith(KEY)) return readRow(line);
  const fields = parse(line);
  if (fields?.['carillon'] === 'backup') return { type: 'head', head: readHead(fields) };
  if (typeof fields?.['execution'] === 'string') {
    const { execution, output } = fields;
    const bytes = typeof output === 'string' ? Buffer.from(output, 'base64') : null;
    return { type: 'output', output: { execution, bytes } };
  }
  return typeof fields?.['sha256'] === 'string' ? { type: 'end', end: fields as unknown as BackupEnd } : undefined;
}

const KEY = '{"key":"';
/** Quotes inside a key are escaped, so the first match ends the key. */
const ROW = '","row":';

/** Keeps the value byte for byte, because the row hash depends on it. */
function readRow(line: string): BackupItem | undefined {
  const end = line.indexOf(ROW);
  if (end < 0 || !line.endsWith('}')) return undefined;
  const key = line.slice(KEY.length, end);
  const plain = key.includes('\\') ? (JSON.parse(`"${key}"`) as string) : key;
  return { type: 'row', row: { key: plain, value: line.slice(end + ROW.length, -1) } };
}

function readHead({ carillon: _, ...fields }: Readonly<Record<string, unknown>>): BackupHead {
  const { format, version } = fields;
  if (format === BACKUP_FORMAT) return fields as unknown as BackupHead;
  throw new CodedError(
    'invalid',
    `carillon ${version} wrote it in format ${format}, and this build reads format ${BACKUP_FORMAT}: use carillon ${version} or a newer one`,
  );
}

function parse(line: string): Readonly<Record<string, unknown>> | undefined {
  const value = tryParseJson(line);
  return typeof value === 'object' && value !== null ? (value as Readonly<Record<string, unknown>>) : undefined;
}

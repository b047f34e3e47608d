/** Parses a request around the payloads or results that it carries, which stay text. */
import { endOfString } from '../base/json/json-parts.ts';
import { type JsonText, scannerOf } from '../base/json/json-text.ts';
import { tryParseJson } from '../base/json/try-parse.ts';
import { JSON_DEPTH_MAX } from '../base/text/json-depth.ts';
import type { Json } from '../jobs/job.ts';
import { isJsonMap } from '../jobs/values/field-types.ts';

export interface OpaqueField {
  readonly name: 'payload' | 'result';
  /** It is a field of each item of `runs`, instead of the request itself. */
  readonly isInRuns: boolean;
}

export interface ParsedBody {
  /** Has `PLACEHOLDER` for each opaque value. */
  readonly text: string;
  /** Has a `JsonText` for each opaque value. */
  readonly value: Json;
}

export const PLACEHOLDER = '[]';
/** The request, its list and the run are three levels. */
const DEPTH_MAX = JSON_DEPTH_MAX - 3;
const COLON = /[ \t\n\r]*:[ \t\n\r]*(?=[[{])/y;

/** Returns undefined for an invalid or unusual request, which must be parsed whole. Only objects and arrays are opaque. */
export function parseEnvelope(written: string, { name, isInRuns }: OpaqueField): ParsedBody | undefined {
  const cut = cutValues(written, `"${name}"`);
  if (cut === undefined || cut.values.length === 0) return undefined;
  const { text, values } = cut;
  const value = tryParseJson<Json>(text) ?? null;
  const runs = !isInRuns ? [value] : isJsonMap(value) ? value['runs'] : value;
  const holders = Array.isArray(runs) ? runs.filter((run) => isJsonMap(run) && Array.isArray(run[name])) : [];
  // Otherwise the key is duplicated, or also occurs somewhere else.
  if (holders.length !== values.length) return undefined;
  for (const [index, holder] of holders.entries()) holder[name] = values[index];
  return { text, value };
}

function cutValues(written: string, key: string): { readonly text: string; readonly values: JsonText[] } | undefined {
  const values: JsonText[] = [];
  const scan = scannerOf(written);
  let [text, copied] = ['', 0];
  for (let at = written.indexOf('"'); at !== -1; at = written.indexOf('"', at)) {
    const quoted = written.slice(at, endOfString(written, at) + 1);
    at += quoted.length;
    COLON.lastIndex = at;
    if (!COLON.test(written)) continue;
    // This may be another spelling of the key.
    if (quoted.includes('\\')) return undefined;
    if (quoted !== key) continue;
    const json = scan(COLON.lastIndex, DEPTH_MAX);
    if (json === undefined) return undefined;
    values.push(json);
    text += written.slice(copied, COLON.lastIndex) + PLACEHOLDER;
    copied = COLON.lastIndex + json.written.length;
    at = copied;
  }
  return { text: text + written.slice(copied), values };
}

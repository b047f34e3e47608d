/** Tells a run request's body that is meant for something else from one that is malformed. */
import { isJsonObject } from '../json.ts';
import { OPERATIONS } from '../operation-table.ts';
import type { ApiRequest } from '../request.ts';

/** After any byte-order mark, read as Latin-1. */
const OBJECT_START = /^(?:\xEF\xBB\xBF|\xFF\xFE|\xFE\xFF)?\s*(?=\{)/;
/** A quoted text, a word, or a separator. A quote within a word, or one that is never closed, starts no text. */
const TOKEN = /("[^"\\]*(?:\\.[^"\\]*)*"|'[^'\\]*(?:\\.[^'\\]*)*')|[^\s{}[\],:]+|[{}[\],:\n]/gs;
const NAME = /^\\?["']?(\w+)\\?["']?$/;

/**
 * Whether the body is ignored, since Dkron clients may send anything with a run request. A malformed object with a run
 * field is not: its run would start without the payload or delay.
 */
export function hasForeignBody({ body }: Pick<ApiRequest, 'body'>): boolean {
  if (body.byteLength === 0 || isJsonObject(body)) return false;
  // The encoding itself may be the error. This finds ASCII text in any of them, including UTF-16.
  const text = Buffer.from(body).toString('latin1').replaceAll('\0', '');
  if (!OBJECT_START.test(text)) return true;
  const isEscaped = /^[^"']*\\["']/.test(text);
  const object = text.replace(OBJECT_START, '');
  for (const key of topLevelKeys(isEscaped ? object.replace(/\\(["'\\])/g, '$1') : object))
    if (Object.hasOwn(OPERATIONS.run.fields, NAME.exec(key)?.[1] ?? '')) return false;
  return true;
}

/** A key may lack its quotes, which a shell removes, or else its colon or the comma before it. */
function* topLevelKeys(object: string): Generator<string> {
  let depth = 0;
  let previous = '';
  let isLineStart = false;
  let beforeColon = '';
  for (const [token, quoted] of object.matchAll(TOKEN)) {
    if (token === '\n') {
      isLineStart = true;
      continue;
    }
    if (token === ':') yield beforeColon;
    const isFirst = depth === 1 && (previous === '{' || previous === ',');
    if (isFirst && quoted !== undefined) yield token;
    // A surplus closing brace leaves the remaining keys outside the object.
    const mayBeKey = quoted === undefined ? isFirst || (depth === 1 && isLineStart) : depth <= 1;
    beforeColon = mayBeKey ? token : '';
    if (token === '{' || token === '[') depth += 1;
    if (token === '}' || token === ']') depth -= 1;
    previous = token;
    isLineStart = false;
  }
}

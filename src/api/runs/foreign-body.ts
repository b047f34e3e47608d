/** Tells a run request's body that is meant for something else from one that is malformed. */
import { isJsonObject } from '../json.ts';
import { OPERATIONS } from '../operation-table.ts';
import type { ApiRequest } from '../request.ts';

/** After any byte-order mark, read as Latin-1. */
const OBJECT_START = /^(?:\xEF\xBB\xBF|\xFF\xFE|\xFE\xFF)?\s*\{/;
const FIELD_NAMES = Object.keys(OPERATIONS.run.fields).join('|');
/** Also matches if a shell has removed or escaped the quotes, or if the colon is missing. */
const RUN_FIELD = new RegExp(String.raw`\b(?:${FIELD_NAMES})\\?["']?\s*:|[{,]\s*["'](?:${FIELD_NAMES})["']`);
/** A quoted text that a separator follows, a separator or a stray quote, or whatever is between them. */
const TOKEN = /("[^"\\]*(?:\\.[^"\\]*)*"|'[^'\\]*(?:\\.[^'\\]*)*')(?=\s*[,:}\]])|[{}[\],:"']|[^{}[\],:"']+/gs;
/** The end of a phrase, such as `created-at` or `deployed at`, is not a key of its own. */
const WORD_IN_PHRASE = /\b[a-z]+[ -](?=\w)/gi;

/**
 * Whether the body is ignored, since Dkron clients may send anything with a run request. A malformed object with a run
 * field is not: its run would start without the payload or delay.
 */
export function hasForeignBody({ body }: Pick<ApiRequest, 'body'>): boolean {
  if (body.byteLength === 0 || isJsonObject(body)) return false;
  // The encoding itself may be the error. This finds ASCII text in any of them, including UTF-16.
  const text = Buffer.from(body).toString('latin1').replaceAll('\0', '');
  if (!OBJECT_START.test(text) || !RUN_FIELD.test(text)) return true;
  const isEscaped = /^[^"']*\\["']/.test(text);
  const topLevel = withoutValues(isEscaped ? text.replace(/\\(["'\\])/g, '$1') : text);
  return topLevel !== null && !RUN_FIELD.test(topLevel.replace(WORD_IN_PHRASE, '_'));
}

/** Removes quoted and nested values. Returns null if a quote or bracket is misplaced, so that any word may be a key. */
function withoutValues(object: string): string | null {
  const closers: string[] = [];
  let kept = '';
  let previous = '';
  for (const [token, quoted] of object.matchAll(TOKEN)) {
    if (token === '"' || token === "'" || (quoted !== undefined && !/^[{[,:]$/.test(previous))) return null;
    if (closers.length <= 1 && (quoted === undefined || previous !== ':')) kept += token;
    if (token === '{' || token === '[') {
      if (closers.length === 1 && previous !== ':') return null;
      closers.push(token === '{' ? '}' : ']');
    }
    if ((token === '}' || token === ']') && closers.pop() !== token) return null;
    if (token.trim() !== '') previous = token;
  }
  return closers.length === 0 ? kept : null;
}

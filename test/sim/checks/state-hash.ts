import { crc32Of } from '../../../src/base/hash.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';

/** Caches the JSON of objects nested in meta rows. */
const JSON_CACHE = new WeakMap<object, string>();

export function hashOfState(state: State): string {
  return `${state.rowHash().toString(16)}-${crc32Of(textOf(state.meta)).toString(16)}`;
}

/** A cheaper equivalent of JSON, since most entries leave the nested objects unchanged. */
function textOf(meta: State['meta']): string {
  let text = '';
  for (const value of Object.values(meta)) {
    if (typeof value !== 'object' || value === null) {
      text += `${value} `;
      continue;
    }
    let nested = JSON_CACHE.get(value);
    if (nested === undefined) {
      nested = JSON.stringify(value);
      JSON_CACHE.set(value, nested);
    }
    text += `${nested} `;
  }
  return text;
}

/** Replayed runs that were stored before level 10 have a generated key. Callers' keys must not collide with it. */
import { parseRunId } from '../ids.ts';

/** Returns the deduplication key for the replay of `run`, which prevents a duplicate replay. */
export function repeatKey(run: string): string {
  return `again ${run}`;
}

/** Escapes a caller's key for storage. A key that looks like a `repeatKey` gets a leading quote to avoid collisions. */
export function storedKey(key: string): string {
  return looksLikeRepeat(key) ? `'${key}` : key;
}

/** Reverses `storedKey`. */
export function unescapeKey(key: string): string {
  return looksLikeRepeat(key) ? key.replace(/^'/, '') : key;
}

/** Whether a stored key is a `repeatKey`. */
export function isRepeatKey(key: string): boolean {
  return !key.startsWith("'") && looksLikeRepeat(key);
}

function looksLikeRepeat(key: string): boolean {
  const run = /^'*again (.+)$/.exec(key)?.[1];
  return run !== undefined && parseRunId(run) !== undefined;
}

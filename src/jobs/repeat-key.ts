/** Keeps the deduplication keys of `run again` apart from those of callers. */
import { parseRunId } from './ids.ts';

/** The key that lets `run again` repeat a run only once. */
export function repeatKey(run: string): string {
  return `again ${run}`;
}

/** A caller's key as it is stored. One that looks like a `repeatKey` gets one more quote in front, so that the two never meet. */
export function storedKey(key: string): string {
  return looksLikeRepeat(key) ? `'${key}` : key;
}

/** A stored key as its caller gave it. */
export function shownKey(key: string): string {
  return looksLikeRepeat(key) ? key.replace(/^'/, '') : key;
}

function looksLikeRepeat(key: string): boolean {
  const run = /^'*again (.+)$/.exec(key)?.[1];
  return run !== undefined && parseRunId(run) !== undefined;
}

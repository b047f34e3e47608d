/** The host names of this thread's NATS servers, for which its `LookupQueue` keeps capacity in reserve. */
import { lruSet } from '../lru-map.ts';

const NAMES_MAX = 32;
const names = new Map<string, true>();

export function reserveName(name: string): void {
  lruSet(names, name, true, NAMES_MAX);
}

export function isReserved(name: string): boolean {
  return names.has(name);
}

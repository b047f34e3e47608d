/** Damages the files of a data directory. */
import assert from 'node:assert/strict';
import { closeSync, openSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { type Random, randomInteger } from '../../../src/base/random.ts';

export const HARMS = ['flip', 'truncate', 'remove'] as const;
export type Harm = (typeof HARMS)[number];

/** Returns the paths of the files in use, by kind, such as `state/N.ldb`. */
export function filesByKind(directory: string): ReadonlyMap<string, readonly string[]> {
  const [state] = readFileSync(join(directory, 'state-name'), 'utf8').split('\n');
  const kinds = new Map<string, string[]>();
  for (const file of readdirSync(directory, { recursive: true, encoding: 'utf8' }).sort()) {
    const isUnused = /^(state[^/]*|\w+\.damaged)\//.test(file) && !file.startsWith(`${state}/`);
    if (isUnused || !statSync(join(directory, file), { throwIfNoEntry: false })?.isFile()) continue;
    const kind = file
      .replace(/^state[^/]*\//, 'state/')
      .replace(/^(life-|damage-|kept\/|log\.journal\/).*/, '$1*')
      .replace(/^.*\/(LOG|LOCK)(\.old)?$/, '*/$1')
      .replace(/\d{6,}/, 'N');
    kinds.set(kind, [...(kinds.get(kind) ?? []), join(directory, file)]);
  }
  return kinds;
}

/** Returns the offset of the damage. An empty file is removed, whatever the harm. */
export function damageFile(path: string, harm: Harm, random: Random): number {
  // Log segments are preallocated with zeros. An altered peer address would make the server dial another host.
  const usedBytes = path.endsWith('nats-peers.json') ? 32 : readFileSync(path).findLastIndex((byte) => byte !== 0) + 1;
  const offset = randomInteger(random, 0, Math.max(0, usedBytes - 1));
  const bit = randomInteger(random, 0, 7);
  if (harm === 'remove' || usedBytes === 0) rmSync(path);
  else if (harm === 'truncate') truncateSync(path, offset);
  else flipBit(path, offset, bit);
  return offset;
}

/** Flips a bit in each copy of `text` in the state's tables. */
export function alterStoredText(directory: string, text: string): void {
  let copies = 0;
  for (const path of filesByKind(directory).get('state/N.ldb') ?? []) {
    const content = readFileSync(path);
    for (let at = content.indexOf(text); at !== -1; at = content.indexOf(text, at + 1)) {
      flipBit(path, at + 2, 0);
      copies += 1;
    }
  }
  assert(copies > 0, `no table in ${directory} contains ${text}`);
}

/** Writes in place, so that a running server sees it. */
function flipBit(path: string, offset: number, bit: number): void {
  const file = openSync(path, 'r+');
  writeSync(file, Uint8Array.of((readFileSync(path)[offset] ?? 0) ^ (1 << bit)), 0, 1, offset);
  closeSync(file);
}

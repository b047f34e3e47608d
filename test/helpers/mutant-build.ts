/** Copies of the built checkout with a planted bug. */
import assert from 'node:assert/strict';
import { copyFileSync, existsSync, linkSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { projectRoot } from './project-root.ts';

export interface SourceChange {
  /** Relative to `dist/src`. */
  readonly file: string;
  /** A string must occur exactly once. */
  readonly from: RegExp | string;
  /** `$&` stands for the replaced code. */
  readonly to: string;
}

/** Node resolves symbolic links, so a module behind one would import the original code. */
const HARD_LINKED = ['dist', 'scripts'];
/** Downloads and released builds in `.build`. The rest, such as the test bundle, depends on the code. */
const SHARED_CACHE = /^(released$|node-|nats-)/;

/** Applies the changes to a copy that is removed on exit, and returns the copy's `dist/src`. */
export async function buildMutant(...changes: readonly SourceChange[]): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'carillon-mutant-'));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  await plantCheckout(folder, changes);
  return join(folder, 'dist/src');
}

/** Fills a new or empty folder with a checkout that can run nodes and tests. Do not edit or build in it: its files are links. */
export async function plantCheckout(folder: string, changes: readonly SourceChange[]): Promise<void> {
  const root = projectRoot();
  await mkdir(join(folder, '.build'), { recursive: true });
  const caches = existsSync(join(root, '.build')) ? readdirSync(join(root, '.build')) : [];
  const shared = caches.filter((name) => SHARED_CACHE.test(name)).map((name) => join('.build', name));
  for (const name of [...readdirSync(root), ...shared]) {
    if (HARD_LINKED.includes(name)) linkTree(join(root, name), join(folder, name));
    else if (name !== '.build') await symlink(join(root, name), join(folder, name));
  }
  for (const change of changes) {
    const path = join(folder, 'dist/src', change.file);
    const code = applyChange(await readFile(path, 'utf8'), change);
    // Writing to the link would change the original.
    await rm(path);
    await writeFile(path, code);
  }
}

export function applyChange(code: string, { file, from, to }: SourceChange): string {
  const matches = typeof from === 'string' ? code.split(from).length === 2 : from.test(code);
  assert.ok(
    matches,
    `${file} no longer contains ${from} exactly once: apply this mutation to the code that replaced it`,
  );
  return code.replace(from, to);
}

function linkTree(source: string, target: string): void {
  mkdirSync(target);
  for (const entry of readdirSync(source, { withFileTypes: true })) {
    const [from, to] = [join(source, entry.name), join(target, entry.name)];
    if (entry.isDirectory()) linkTree(from, to);
    else if (!entry.name.endsWith('.map')) linkOrCopy(from, to);
  }
}

function linkOrCopy(from: string, to: string): void {
  try {
    linkSync(from, to);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EXDEV') throw error;
    copyFileSync(from, to);
  }
}

/** Copies of the built checkout with a planted bug. */
import assert from 'node:assert/strict';
import { copyFileSync, existsSync, linkSync, mkdirSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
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

type CopyFile = (from: string, to: string) => void;

/** Node resolves symbolic links, so a module behind one would import the original code. */
const COPIED = ['dist', 'scripts'];
/** Downloads and released builds in `.build`. The rest, such as the test bundle, depends on the code. */
const SHARED_CACHE = /^(released$|node-|nats-)/;

/** Applies the changes to a copy that is removed on exit, and returns the copy's `dist/src`. */
export async function buildMutant(...changes: readonly SourceChange[]): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'carillon-mutant-'));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  createCheckout(projectRoot(), folder, linkOrCopy);
  for (const change of changes) {
    const path = join(folder, 'dist/src', change.file);
    const code = applyChange(await readFile(path, 'utf8'), change);
    // Writing to the link would change the original.
    await rm(path);
    await writeFile(path, code);
  }
  return join(folder, 'dist/src');
}

/** Fills a new or empty folder with a checkout that can run nodes and tests. Do not build in it: most of its files are links. */
export function createCheckout(root: string, folder: string, copyFile: CopyFile): void {
  mkdirSync(join(folder, '.build'), { recursive: true });
  const caches = existsSync(join(root, '.build')) ? readdirSync(join(root, '.build')) : [];
  const shared = caches.filter((name) => SHARED_CACHE.test(name)).map((name) => join('.build', name));
  for (const name of [...readdirSync(root), ...shared]) {
    if (COPIED.includes(name)) copyTree(join(root, name), join(folder, name), copyFile);
    else if (name !== '.build') symlinkSync(join(root, name), join(folder, name));
  }
}

/** Creates a change in which `$` has no special meaning. */
export function literalChange(file: string, from: string, to: string): SourceChange {
  return { file, from, to: to.split('$').join('$$') };
}

export function applyChange(code: string, { file, from, to }: SourceChange): string {
  const matches = typeof from === 'string' ? code.split(from).length === 2 : from.test(code);
  assert.ok(
    matches,
    `${file} no longer contains ${from} exactly once: apply this mutation to the code that replaced it`,
  );
  return code.replace(from, to);
}

function copyTree(source: string, target: string, copyFile: CopyFile): void {
  mkdirSync(target);
  for (const entry of readdirSync(source, { withFileTypes: true })) {
    const [from, to] = [join(source, entry.name), join(target, entry.name)];
    if (entry.isDirectory()) copyTree(from, to, copyFile);
    else if (!entry.name.endsWith('.map')) copyFile(from, to);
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

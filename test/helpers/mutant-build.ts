import assert from 'node:assert/strict';
import { cp, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { temporaryDirectory } from './dev-node.ts';
import { projectRoot } from './project-root.ts';

export interface SourceChange {
  /** Relative to `dist/src`. */
  readonly file: string;
  readonly from: RegExp;
  readonly to: string;
}

/** Plants a bug in a copy of the current build, and returns the copy's `dist/src`. */
export async function buildMutant({ file, from, to }: SourceChange): Promise<string> {
  const folder = await temporaryDirectory();
  const filter = (path: string): boolean => !/\.(map|ts)$/.test(path);
  for (const part of ['dist/src', 'package.json'])
    await cp(join(projectRoot(), part), join(folder, part), { recursive: true, filter });
  for (const part of ['node_modules', 'web']) await symlink(join(projectRoot(), part), join(folder, part));
  const path = join(folder, 'dist/src', file);
  const source = await readFile(path, 'utf8');
  assert.ok(from.test(source), `${file} no longer contains ${from}: apply this mutation to the code that replaced it`);
  await writeFile(path, source.replace(from, to));
  return join(folder, 'dist/src');
}

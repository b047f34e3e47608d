import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { projectRoot } from '../helpers/project-root.ts';

/** Imports a module of `scripts/testing/`, which is not compiled into `dist/`. */
export function importScript(name: string) {
  return import(pathToFileURL(join(projectRoot(), 'scripts/testing', `${name}.mjs`)).href);
}

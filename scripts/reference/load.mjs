import { fileURLToPath, pathToFileURL } from 'node:url';

export const root = fileURLToPath(new URL('../..', import.meta.url));

/** Imports a module of the build. */
export const load = (path) => import(pathToFileURL(`${root}dist/src/${path}.js`).href);

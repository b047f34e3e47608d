import { realpathSync, statSync } from 'node:fs';
import { resolve, sep } from 'node:path';
import { pathToFileURL } from 'node:url';

export type FoundModule =
  | { readonly type: 'module'; readonly url: string }
  | { readonly type: 'fault'; readonly text: string };

/** Cache lifetime of a lookup, which every call needs. */
const CACHE_MS = 1_000;
const CACHE_SIZE_MAX = 1_000;

/** Resolves the modules of function jobs, confined to one directory after following symlinks. */
export class FunctionModules {
  readonly #directory: string;
  readonly #found = new Map<string, { readonly module: FoundModule; readonly atMs: number }>();

  constructor(directory: string) {
    this.#directory = directory;
  }

  find(name: string): FoundModule {
    const nowMs = performance.now();
    const known = this.#found.get(name);
    if (known !== undefined && nowMs - known.atMs < CACHE_MS) return known.module;
    if (this.#found.size >= CACHE_SIZE_MAX) this.#found.clear();
    const module = this.#resolve(name);
    this.#found.set(name, { module, atMs: nowMs });
    return module;
  }

  #resolve(name: string): FoundModule {
    if (name === '') return moduleError('function: module is missing');
    let directory: string;
    try {
      directory = realpathSync(this.#directory);
    } catch {
      return moduleError(`function: the functions directory ${this.#directory} does not exist`);
    }
    try {
      const file = realpathSync(resolve(directory, name));
      if (!file.startsWith(directory + sep))
        return moduleError(`function: module ${name} lies outside the functions directory`);
      const stats = statSync(file);
      if (!stats.isFile()) return moduleError(`function: module ${name} is not a file`);
      // Threads cache modules by URL, so an edited file needs a new one.
      return { type: 'module', url: `${pathToFileURL(file).href}?modified=${stats.mtimeMs}` };
    } catch {
      return moduleError(`function: there is no module ${name} in the functions directory`);
    }
  }
}

function moduleError(text: string): FoundModule {
  return { type: 'fault', text };
}

/** Support for TypeScript modules, `node --inspect` and `node --watch`. */
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

const TYPESCRIPT = /\.([cm]?ts|tsx)$/;
const PORT_MAX = 65_535;
const NODE_FLAGS = [process.env['NODE_OPTIONS'] ?? '', ...process.execArgv].join(' ');

export const LOADER_ADVICE =
  'Node runs only part of TypeScript, and none before 22.18. Run `npm install tsx`, or compile the module';

/** Returns the URL of the application's `tsx`, if it is installed and the module is TypeScript. */
export function findLoader(module: string): string | undefined {
  try {
    return TYPESCRIPT.test(module) ? pathToFileURL(createRequire(resolve(module)).resolve('tsx')).href : undefined;
  } catch {
    return undefined;
  }
}

/** Recognises how Node fails on enums, imported types, imports without an extension, path aliases and `__dirname`. */
export function mayNeedLoader(module: string, error: unknown): boolean {
  if (!TYPESCRIPT.test(module) || !(error instanceof Error)) return false;
  const kind = `${error.name} ${'code' in error ? error.code : ''}`;
  return /SyntaxError|ReferenceError|MODULE_NOT_FOUND|ERR_(UNKNOWN_FILE|UNSUPPORTED|IMPORT|INVALID_MODULE)/.test(kind);
}

/** Gives the children the ports after the supervisor's, as `node:cluster` does. Empty without `--inspect`. */
export function inspectorFlags(childNumber: number): readonly string[] {
  if (!/--inspect(-brk|-wait)?(=|\s|$)/.test(NODE_FLAGS)) return [];
  const host = /.*--inspect[\w-]*=(\S+:)\d+/.exec(NODE_FLAGS)?.[1] ?? '';
  const port = process.debugPort + childNumber;
  const isAnyPort = port > PORT_MAX || /--inspect[\w-]*[= ](\S+:)?0(\s|$)/.test(NODE_FLAGS);
  return [`--inspect-port=${host}${isAnyPort ? 0 : port}`];
}

/** Under `node --watch`, a process reports the files that it loads to its parent, which for a child is not the watcher. */
export function forwardToWatcher(message: unknown): void {
  if (typeof message === 'object' && message !== null && ('watch:import' in message || 'watch:require' in message))
    process.send?.(message, () => {});
}

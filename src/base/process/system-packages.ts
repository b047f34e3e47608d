import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** Returns the command that installs `packages` next to Carillon. `file` is any of Carillon's own files. */
export function installCommand(packages: string, file: string): string {
  const [, folder = '', isGlobal] = /^(.*?)(\/lib)?\/node_modules\/carillon\//.exec(file) ?? [];
  if (folder === '' && isGlobal === undefined) return `npm install ${packages}`;
  return `npm install ${isGlobal === undefined ? '' : '--global '}--prefix ${folder || '/'} ${packages}`;
}

export function isInstalled(name: string, file: string): boolean {
  const folder = dirname(file);
  return existsSync(join(folder, 'node_modules', name)) || (folder !== file && isInstalled(name, folder));
}

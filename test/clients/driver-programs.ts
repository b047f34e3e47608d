/** How each driver is built and started. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { releasedBuild } from '../helpers/released-build.ts';
import { runProgram } from './programs.ts';

export interface DriverProgram {
  readonly command: readonly [string, ...string[]];
  readonly environment: Readonly<Record<string, string>>;
}

const FROM = process.env['CARILLON_LIBRARIES_FROM'];
/** The checkout whose libraries are tested. */
const ROOT = FROM === undefined ? projectRoot() : await releasedBuild(FROM === 'release' ? undefined : FROM);
const SOURCES = join(ROOT, 'test/clients/drivers');

/** Released libraries have no WebSockets, no options per run, and keep at most 64 KiB of a result. */
export const IS_RELEASE = FROM !== undefined;

export const DRIVERS: Readonly<Record<string, () => Promise<DriverProgram>>> = {
  typescript: async () => ({
    command: [process.execPath, await typescriptDriver()],
    environment: {},
  }),
  python: () => python('python_sync.py'),
  asyncio: () => python('python_asyncio.py'),
  go: async () => {
    const program = join(await temporaryDirectory(), 'driver');
    await runProgram(['go', 'build', '-buildvcs=false', '-o', program, '.'], { cwd: join(SOURCES, 'go') });
    return { command: [program], environment: {} };
  },
};

/** A released build has no compiled tests, so its library gets a copy of this checkout's driver. */
async function typescriptDriver(): Promise<string> {
  const path = 'dist/test/clients/drivers/typescript.js';
  const own = join(projectRoot(), path);
  if (FROM === undefined) return own;
  const source = (await readFile(own, 'utf8')).replace(/(?<=from ['"])\.[^'"]+/g, (specifier) => {
    const importer = specifier.includes('/src/') ? join(ROOT, path) : own;
    return new URL(specifier, pathToFileURL(importer)).href;
  });
  const copy = join(await temporaryDirectory(), 'driver.mjs');
  await writeFile(copy, source);
  return copy;
}

async function python(file: string): Promise<DriverProgram> {
  // `python3` may be a version manager's shim, which is slow and needs its environment.
  const { out: interpreter } = await runProgram(['python3', '-c', 'import sys; print(sys.executable)']);
  return {
    command: [interpreter.trim(), join(SOURCES, file)],
    environment: {
      PYTHONPATH: ['clients/python/src', 'clients/python'].map((folder) => join(ROOT, folder)).join(':'),
      PYTHONUTF8: '1',
    },
  };
}

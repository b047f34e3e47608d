/** Builds the drivers: small programs that let the conformance tests control a client library over stdin and stdout. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { COMPILE_CACHE } from '../helpers/compile-cache.ts';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { pythonPath } from '../helpers/python-path.ts';
import { releasedBuild } from '../helpers/released-build.ts';
import { runProgram } from './programs.ts';

export interface DriverProgram {
  readonly command: readonly [string, ...string[]];
  readonly environment: Readonly<Record<string, string>>;
}

const LIBRARIES_FROM = process.env['CARILLON_LIBRARIES_FROM'];
/** The checkout whose libraries are tested. */
const ROOT =
  LIBRARIES_FROM === undefined
    ? projectRoot()
    : await releasedBuild(LIBRARIES_FROM === 'release' ? undefined : LIBRARIES_FROM);
const SOURCES = join(ROOT, 'test/clients/drivers');

export const IS_RELEASED_LIBRARY = LIBRARIES_FROM !== undefined;

export const DRIVERS: Readonly<Record<string, () => Promise<DriverProgram>>> = {
  typescript: async () => ({
    command: [process.execPath, await typescriptDriver()],
    environment: COMPILE_CACHE,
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
  const currentDriver = join(projectRoot(), path);
  if (LIBRARIES_FROM === undefined) return currentDriver;
  const source = (await readFile(currentDriver, 'utf8')).replace(/(?<=from ['"])\.[^'"]+/g, (specifier) => {
    const importer = specifier.includes('/src/') ? join(ROOT, path) : currentDriver;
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
      PYTHONPATH: `${await pythonPath(ROOT)}:${join(ROOT, 'clients/python')}`,
      PYTHONUTF8: '1',
    },
  };
}

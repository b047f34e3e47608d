/** How each driver is built and started. */
import { join } from 'node:path';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { runProgram } from './programs.ts';

export interface DriverProgram {
  readonly command: readonly [string, ...string[]];
  readonly environment: Readonly<Record<string, string>>;
}

const ROOT = projectRoot();
const SOURCES = join(ROOT, 'test/clients/drivers');

export const DRIVERS: Readonly<Record<string, () => Promise<DriverProgram>>> = {
  typescript: async () => ({
    command: [process.execPath, join(ROOT, 'dist/test/clients/drivers/typescript.js')],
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

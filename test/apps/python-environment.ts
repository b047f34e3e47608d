/** Virtual environments in `.build/apps/`, with the Python library installed from its wheel. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runProgram } from '../clients/programs.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { PYTHON_REQUIREMENTS } from '../helpers/python-path.ts';

const BUILD_BACKEND = 'flit_core==4.2.0';

/** Returns the `bin` folder. `packages` are installed only if they or Python have changed, the library every time. */
export async function pythonEnvironment(name: string, packages: readonly string[]): Promise<string> {
  const folder = join(projectRoot(), '.build/apps', name);
  const [bin, stamp] = [join(folder, 'bin'), join(folder, 'installed')];
  const install = (...args: string[]) =>
    runProgram([join(bin, 'pip'), 'install', '--disable-pip-version-check', '--no-compile', ...args]);
  const { out: version } = await runProgram(['python3', '--version']);
  const dependencies = await readFile(PYTHON_REQUIREMENTS, 'utf8');
  const requirements = [version.trim(), dependencies, BUILD_BACKEND, ...packages].join('\n');
  if ((await readFile(stamp, 'utf8').catch(() => '')) !== requirements) {
    await runProgram(['python3', '-m', 'venv', '--clear', folder]);
    await install('--requirement', PYTHON_REQUIREMENTS, BUILD_BACKEND, ...packages);
    await writeFile(stamp, requirements);
  }
  const library = join(projectRoot(), 'clients/python');
  await install('--no-index', '--no-deps', '--no-build-isolation', '--force-reinstall', library);
  return bin;
}

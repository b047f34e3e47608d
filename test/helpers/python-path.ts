/** Lets `python3` import the Python library from its source, without installing anything outside `.build/`. */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { runProgram } from '../clients/programs.ts';
import { projectRoot } from './project-root.ts';

export const PYTHON_REQUIREMENTS: string = join(projectRoot(), 'clients/python/requirements.txt');

let dependencies: Promise<string> | undefined;

/** Returns the value of `PYTHONPATH` for the library in the checkout `root`. The first call may download from PyPI. */
export async function pythonPath(root: string = projectRoot()): Promise<string> {
  dependencies ??= installDependencies();
  return `${join(root, 'clients/python/src')}:${await dependencies}`;
}

async function installDependencies(): Promise<string> {
  const { out: version } = await runProgram(['python3', '--version']);
  const hash = createHash('sha256').update(version + (await readFile(PYTHON_REQUIREMENTS, 'utf8')));
  const cache = join(projectRoot(), '.build/python-dependencies');
  const folder = join(cache, hash.digest('hex').slice(0, 16));
  if (existsSync(folder)) return folder;
  await mkdir(cache, { recursive: true });
  const staging = await mkdtemp(`${folder}-`);
  try {
    const target = join(staging, 'packages');
    await runProgram(['python3', '-m', 'venv', staging]);
    const flags = ['--disable-pip-version-check', '--target', target, '--requirement', PYTHON_REQUIREMENTS];
    await runProgram([join(staging, 'bin/python'), '-m', 'pip', 'install', ...flags]);
    await rename(target, folder).catch((error: unknown) => {
      // Another test process may have been faster.
      if (!existsSync(folder)) throw error;
    });
  } finally {
    await rm(staging, { recursive: true, force: true });
  }
  return folder;
}

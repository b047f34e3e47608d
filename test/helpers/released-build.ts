/** Builds of earlier commits, for tests that compare with a release or upgrade from one. They are cached in `.build/released/`. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { projectRoot } from './project-root.ts';

export const LATEST_RELEASE = '997759ef7';
export const LATEST_RELEASE_LEVEL = 17;

const STARTER = 'src/executors/shell/starter';
const run = promisify(execFile);

export async function releasedMain(commit?: string): Promise<string> {
  return join(await releasedBuild(commit), 'dist/src/main.js');
}

/** Returns the folder of a built checkout of the commit. A path to a built checkout is returned as it is. */
export async function releasedBuild(commit = LATEST_RELEASE): Promise<string> {
  if (commit.includes('/') && existsSync(join(commit, 'dist/src/main.js'))) return resolve(commit);
  const cache = join(projectRoot(), '.build/released');
  // A branch name may move, so the cache is keyed by hash.
  const { stdout } = await run('git', ['rev-parse', '--verify', `${commit}^{commit}`], { cwd: projectRoot() });
  const folder = join(cache, stdout.slice(0, 8));
  if (existsSync(folder)) return folder;
  await mkdir(cache, { recursive: true });
  const staging = await mkdtemp(`${folder}-`);
  try {
    await build(commit, staging);
    await rename(staging, folder);
  } catch (error) {
    await rm(staging, { recursive: true, force: true });
    // Another process may have finished the same build first.
    if (!existsSync(folder)) throw error;
  }
  return folder;
}

/** Compiles only `src/`, with this checkout's compiler: a full build with tests and web UI takes several times as long. */
async function build(commit: string, folder: string): Promise<void> {
  const options = { cwd: folder, maxBuffer: 2 ** 26 };
  await run('git', ['archive', '--output', join(folder, 'source.tar'), commit], { cwd: projectRoot() });
  await run('tar', ['-xf', 'source.tar'], options);
  await run('npm', ['ci', '--omit=dev', '--omit=peer', '--ignore-scripts', '--no-audit', '--no-fund'], options);
  await writeFile(join(folder, 'source.json'), JSON.stringify({ extends: './tsconfig.json', include: ['src'] }));
  const tsc = join(projectRoot(), 'node_modules/typescript/bin/tsc');
  for (const project of ['source.json', 'src/client/tsconfig.json'].filter((file) => existsSync(join(folder, file))))
    await run(process.execPath, [tsc, '--project', project, '--noCheck'], options);
  // As in a full build, the starter is optional. Without it, shell runs cost twice the CPU time.
  const starter = `dist/${STARTER}-${process.platform}-${process.arch}`;
  await run('cc', ['-O2', '-static', '-o', starter, `${STARTER}.c`], options).catch(() => {});
  // A release carries the code for older data in one of these archives.
  for (const archive of ['format-1/server.tar.gz', 'replayers/replayers.tar.gz']) {
    if (!existsSync(join(folder, archive))) continue;
    await mkdir(join(folder, 'dist', dirname(archive)));
    await run('tar', ['-xzf', archive, '-C', join('dist', dirname(archive))], options);
  }
}

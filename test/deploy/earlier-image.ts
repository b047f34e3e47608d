/** Builds the Docker image of an earlier commit. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdtemp, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { projectRoot } from '../helpers/project-root.ts';
import { buildStandIns } from './compose-cluster.ts';
import type { DockerDaemon } from './docker-daemon.ts';

export interface EarlierImage {
  readonly tag: string;
  /** The checkout of that commit, including its `deploy/`. */
  readonly root: string;
  remove(): Promise<void>;
}

const run = promisify(execFile);
const BUILD_MS = 900_000;

/** Builds the image with the commit's own Dockerfile, or loads it from the cache. */
export async function prepareEarlierImage(daemon: DockerDaemon, commit: string): Promise<EarlierImage> {
  const tag = `carillon:${commit}`;
  const root = await mkdtemp(join(tmpdir(), 'carillon-earlier-'));
  // The package script needs the history.
  await run('git', ['clone', '--quiet', '--shared', '--no-checkout', projectRoot(), root]);
  await run('git', ['-C', root, 'checkout', '--quiet', commit]);
  await buildStandIns(daemon, root);
  const cachedImage = join(projectRoot(), 'node_modules', '.cache', 'carillon-images', `carillon-${commit}.tar`);
  if (existsSync(cachedImage)) await daemon.run('docker', ['load', '--input', cachedImage]);
  else {
    const dockerfile = join(root, 'deploy', 'Dockerfile');
    await buildPackage(root);
    const args = ['build', '--network', 'host', '--file', dockerfile, '--tag', tag, root];
    await daemon.run('docker', args, { timeoutMs: BUILD_MS });
    await daemon.run('docker', ['save', '--output', `${cachedImage}.new`, tag]);
    await rename(`${cachedImage}.new`, cachedImage);
  }
  return { tag, root, remove: () => rm(root, { recursive: true, force: true }) };
}

async function buildPackage(root: string): Promise<void> {
  const env = { ...process.env, XZ_OPT: '-0', DPKG_DEB_COMPRESSOR_LEVEL: '0' };
  await run('npm', ['ci', '--no-audit', '--no-fund'], { cwd: root, env, timeout: BUILD_MS });
  await run('npm', ['run', 'package'], { cwd: root, env, timeout: BUILD_MS });
}

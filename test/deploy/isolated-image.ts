/** Checks that the image isolates jobs when it is started as `docker run`, Compose and the Helm chart start it. */
import assert from 'node:assert/strict';
import { chmod, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { temporaryDirectory, until } from '../helpers/dev-node.ts';
import type { DockerDaemon } from './docker-daemon.ts';

const KEY = '/run/secrets/cluster-key';
const PROBE = `set +e; id -un; grep CapPrm /proc/self/status; cat ${KEY}; ls /data; kill -0 $CARILLON_NODE_PID; stat -c %U /proc/$CARILLON_NODE_PID`;

/** The arguments of `docker run`, and the mode of the key file, whose group is 1000. */
const RUNTIMES = {
  Docker: { keyMode: 0o440, args: [] },
  Compose: { keyMode: 0o444, args: ['--init', '--user=root', '--env=CARILLON_JOB_USER=job'] },
  Kubernetes: {
    keyMode: 0o440,
    args: [
      ...['--user=0:1000', '--read-only', '--security-opt=no-new-privileges'],
      ...['--cap-drop=ALL', '--cap-add=SETUID', '--cap-add=SETGID', '--cap-add=KILL'],
      ...['--tmpfs=/tmp', '--env=CARILLON_JOB_USER=job'],
    ],
  },
};

export async function checkIsolation(daemon: DockerDaemon, runtime: keyof typeof RUNTIMES): Promise<void> {
  const { keyMode, args } = RUNTIMES[runtime];
  const key = join(await temporaryDirectory(), 'key');
  await writeFile(key, 'k'.repeat(64));
  await chmod(key, keyMode);
  await daemon.run('chgrp', ['1000', key]);
  const volumes = [`--volume=${key}:${KEY}:ro`];
  if (runtime === 'Kubernetes') {
    // Like an emptyDir with fsGroup.
    const data = await temporaryDirectory();
    await daemon.run('install', ['--directory', '--group=1000', '--mode=2777', data]);
    volumes.push(`--volume=${data}:/data`);
  }
  const docker = async (...args: readonly string[]) => (await daemon.run('docker', args)).trim();
  const id = await docker(
    ...['run', '--detach', '--network=none', ...volumes, ...args],
    ...['carillon:local', 'server', '--join=127.0.0.1', '--bootstrap-expect=1', `--cluster-key-file=${KEY}`],
  );
  try {
    const token = await docker('exec', id, 'carillon', 'cluster', 'token', KEY);
    const carillon = (...args: readonly string[]) =>
      docker('exec', `--env=CARILLON_TOKEN=${token}`, id, 'carillon', ...args);
    const put = () => carillon('job', 'put', '--name=probe', '--schedule=@manually', `--command=${PROBE}`);
    await until('the server accepts a job', () => put().catch(() => undefined), 120_000);

    const output = await carillon('job', 'run', 'probe');

    assert.match(output, /^job\nCapPrm:\s+0+\n.*Permission denied\n.*Permission denied\n.*not permitted\n+node$/m);
  } finally {
    await docker('rm', '--force', id);
  }
}

import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmod, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { promisify } from 'node:util';
import { projectRoot } from '../helpers/project-root.ts';

const read = (path: string) => readFile(join(projectRoot(), path), 'utf8');

test('Compose builds the image once and uses it for all nodes', async () => {
  const text = await read('deploy/compose.yaml');

  assert.equal(text.match(/^ +build:$/gm)?.length, 1);
});

test("the systemd service terminates a node's jobs only when the machine shuts down", async () => {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-unit-'));
  after(() => rm(directory, { recursive: true }));
  const [, line = ''] = /^ExecStop=\+\/bin\/sh -c '(.*)'$/m.exec(await read('deploy/package/carillon@.service')) ?? [];
  const node = spawn('sleep', ['600']);
  after(() => node.kill('SIGKILL'));
  const ended = once(node, 'exit');
  /** Runs the command as systemd would in the given system state. */
  const stop = async (state: string) => {
    await writeFile(join(directory, 'systemctl'), `#!/bin/sh\necho ${state}\n`);
    await chmod(join(directory, 'systemctl'), 0o700);
    const command = line.replaceAll('$$', '$').replaceAll(`\${MAINPID}`, String(node.pid));
    await promisify(execFile)('/bin/sh', ['-c', command], { env: { PATH: `${directory}:${process.env['PATH']}` } });
  };

  await stop('running');
  const before = [node.exitCode, node.signalCode];
  await stop('stopping');

  assert.deepEqual(before, [null, null]);
  assert.deepEqual(await ended, [null, 'SIGINT']);
});

// https://www.freedesktop.org/software/systemd/man/latest/systemd.exec.html#RuntimeDirectoryMode=
test('the systemd unit and the package set the same permissions on the data directory', async () => {
  const [, packageMode] =
    /install -d .*-m (\d+) .*\/var\/lib\/carillon$/m.exec(await read('deploy/package/after-install.sh')) ?? [];
  const [, unitMode = '755'] =
    /^StateDirectoryMode=0(\d+)$/m.exec(await read('deploy/package/carillon@.service')) ?? [];

  assert.equal(unitMode, packageMode);
});

test('the image from source has the same users, settings and entry point as the image of a release', async () => {
  const runtimeOf = async (file: string) =>
    (await read(file)).replace(/^#.*\n/gm, '').split('ln -s /opt/carillon/bin')[1];

  assert.match((await runtimeOf('Dockerfile')) ?? '', /ENTRYPOINT/);
  assert.equal(await runtimeOf('Dockerfile'), await runtimeOf('deploy/Dockerfile'));
});

test('both Compose files use the same third-party images', async () => {
  const imagesOf = async (file: string) => (await read(file)).match(/^ {4}image: .*/gm);

  assert.deepEqual(await imagesOf('compose.yaml'), await imagesOf('deploy/compose.yaml'));
});

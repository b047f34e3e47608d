/** Runs the commands of docs/clients/development.md, and an application outside the container. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { connect } from '../../src/client/connect.ts';
import { blocksOf } from '../clients/projects.ts';
import { temporaryDirectory, until } from '../helpers/dev-node.ts';
import { freePort } from '../helpers/free-port.ts';
import type { DockerDaemon } from './docker-daemon.ts';

export async function checkDevContainer(daemon: DockerDaemon): Promise<void> {
  const [cwd, port, token] = [await temporaryDirectory(), await freePort(), 't'.repeat(32)];
  const [start, list = ''] = await blocksOf('development.md', 'console');
  const shell = (script: string) => daemon.run('sh', ['-ec', script], { cwd });
  const url = `http://127.0.0.1:${port}`;
  const startNode = async () => {
    // The test's daemon has no default network.
    await shell(start.replace('--publish 127.0.0.1:8080', `--network dev --publish 127.0.0.1:${port}`));
    await until(
      'the node is ready',
      async () => (await fetch(`${url}/readyz`).catch(() => null))?.ok || undefined,
      60_000,
    );
  };
  await writeFile(join(cwd, 'token'), `${token}\r\n`);
  await shell('docker tag carillon:local carillon; docker network create dev');
  try {
    await startNode();
    const carillon = await connect(url, { token });
    const mail = await carillon.queue<string, string>('mail');
    await mail.enqueue('ann');
    const payload = await new Promise((resolve) => mail.work((to) => String(resolve(to))));
    await carillon.close();
    await shell('docker rm --force carillon');
    await startNode();

    assert.equal(payload, 'ann');
    assert.match(await shell(list), /^mail\b/m);
    assert.equal((await fetch(`${url}/v1/jobs`)).status, 401);
  } finally {
    await shell('docker rm --force carillon; docker volume rm carillon-data; docker network rm dev');
  }
}

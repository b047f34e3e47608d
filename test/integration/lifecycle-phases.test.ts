/** Start-ups and shutdowns that are held up. These tests wait for real deadlines. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { spawnNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { freeJoinPort } from '../helpers/free-port.ts';

const HTTP = ['--http-addr', '127.0.0.1:0'];
const WAIT_MS = 60_000;

async function spawnForTest(context: TestContext, ...args: Parameters<typeof spawnNode>) {
  const node = await spawnNode(...args);
  context.after(() => node.kill());
  const logs = (text: string) => until(text, async () => node.log().includes(text) || undefined, WAIT_MS);
  return { ...node, logs };
}

describe('phases', { concurrency: 3 }, () => {
  test('a secret file that blocks is reported, and a signal ends the wait', async (context) => {
    const pipe = join(await temporaryDirectory(), 'token');
    execFileSync('mkfifo', [pipe]);

    const node = await spawnForTest(context, 'dev', { args: [...HTTP, '--api-token-file', pipe] });
    await node.logs('start-up is slow: still waiting for its settings and secret files');
    node.kill('SIGTERM');

    assert.equal((await node.ended).signal, 'SIGTERM');
  });

  test('waiting for the port of the built-in NATS is reported', async (context) => {
    const [port, folder] = [await freeJoinPort(), await temporaryDirectory()];
    const occupant = createServer().listen(port, '127.0.0.1');
    context.after(() => void occupant.close());
    await once(occupant, 'listening');
    await writeFile(join(folder, 'key'), 'k'.repeat(64), { mode: 0o600 });
    const args = [...HTTP, '--join', `127.0.0.1:${port}`, '--cluster-key-file', join(folder, 'key')];

    const node = await spawnForTest(context, 'server', { args, environment: await hangingNats() });

    assert.match((await node.ended).error, /start-up is slow: still waiting for the built-in nats-server and its port/);
  });

  test('the shutdown deadline ends a start-up that hangs, and logs the phase', async (context) => {
    const args = [...HTTP, '--drain-timeout', '1s'];
    const node = await spawnForTest(context, 'dev', { args, environment: await hangingNats() });
    await node.logs('start-up is slow: still waiting for nats-server');

    node.kill('SIGTERM');

    const { code, error } = await node.ended;
    assert.equal(code, 1);
    assert.match(error, /the shutdown deadline has passed while waiting for nats-server/);
  });
});

/** Returns an environment whose `nats-server` never listens. */
async function hangingNats(): Promise<Record<string, string>> {
  const folder = await temporaryDirectory();
  await writeFile(join(folder, 'nats-server'), '#!/bin/sh\nexec sleep 600\n', { mode: 0o755 });
  return { PATH: `${folder}:/usr/bin:/bin` };
}

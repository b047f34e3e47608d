/** Start-ups and shutdowns that are held up. These tests wait for real deadlines. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { MAIN, spawnNode, startNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { freeJoinPort } from '../helpers/free-port.ts';
import { startNatsServer } from '../helpers/nats-server.ts';

const HTTP = ['--http-addr', '127.0.0.1:0'];
const WAIT_MS = 60_000;

async function spawnForTest(context: TestContext, ...args: Parameters<typeof spawnNode>) {
  const node = await spawnNode(...args);
  context.after(() => node.kill());
  const logs = (text: string) => until(text, async () => node.log().includes(text) || undefined, WAIT_MS);
  return { ...node, logs };
}

/** Returns the options of a single server whose directory is in data format 1. */
async function format1Server(context: TestContext) {
  const nats = await startNatsServer();
  context.after(() => nats.stop('SIGKILL'));
  const args = [...HTTP, '--bootstrap-expect', '1', '--nats-url', nats.url];
  const old = await startNode('server', { args, environment: { CARILLON_TEST_FORMAT_2: '0' } });
  const body = { name: 'report', schedule: '@manually', command: 'true' };
  await until('the job is saved', async () => (await old.call('POST', '/v1/jobs', { body })).status < 300 || undefined);
  await old.stop();
  return { nats, options: { args, directory: old.directory } };
}

/** A command whose node runs `code` when the hand-over begins: only then does the frozen server drop a signal listener. */
async function atHandOver(code: string): Promise<readonly [string, ...string[]]> {
  const hook = join(await temporaryDirectory(), 'hook.cjs');
  const listener = `function hook(name) { if (name === 'SIGTERM') { process.off('removeListener', hook); ${code} } }`;
  await writeFile(hook, `process.on('removeListener', ${listener});`);
  return [process.execPath, '--require', hook, MAIN];
}

describe('phases', { concurrency: 3 }, () => {
  for (const moment of ['during', 'after'])
    test(`a server that loses NATS at the format switch stops gracefully on a signal ${moment} the hand-over`, {
      timeout: 2 * WAIT_MS,
    }, async (context) => {
      const { nats, options } = await format1Server(context);
      const signal = moment === 'during' ? 'process.kill(process.pid);' : '';
      const command = await atHandOver(`process.kill(${nats.pid}, 'SIGKILL'); ${signal}`);

      const node = await spawnForTest(context, 'server', { ...options, command });
      if (moment === 'after') await node.logs('is not reachable; retrying').then(() => node.kill('SIGTERM'));

      const { code, error } = await node.ended;
      assert.equal(code, 0, error);
      assert.match(error, /converted the state.*SIGTERM: shutting down.*server has stopped/s);
      const again = await startNatsServer({ port: nats.port, token: nats.token });
      context.after(() => again.stop());
      const restarted = await (await spawnForTest(context, 'server', options)).up;
      await until(
        'the job is served',
        async () => (await restarted.call('GET', '/v1/jobs/report')).status === 200 || undefined,
      );
    });

  test('a slow start of the frozen server is reported, and a signal ends it', async (context) => {
    const { nats, options } = await format1Server(context);
    await nats.stop();

    const node = await spawnForTest(context, 'server', options);
    await node.logs('start-up is slow: still waiting for the format 1 server');
    node.kill('SIGTERM');

    assert.equal((await node.ended).code, 0);
  });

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

/** An ordinary TypeScript project under `carillon-worker`, with `tsx` from the registry. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect } from '../../src/client/connect.ts';
import { nodeProject } from '../clients/projects.ts';
import { startDevNode, until } from '../helpers/dev-node.ts';
import { freePort } from '../helpers/free-port.ts';

const [cwd, node] = await Promise.all([nodeProject('--legacy-peer-deps', 'tsx@4'), startDevNode()]);

for (const type of ['commonjs', 'module'])
  test(`a worker.ts in a ${type} package runs, has its own debugger port, and reloads after an edit`, async (t) => {
    const write = (file: string, text: string) => writeFile(join(cwd, file), text);
    const [carillon, port] = [await connect(node.url), await freePort()];
    t.after(() => carillon.close({ timeout: 0 }));
    const queue = await carillon.queue(type);
    await write('package.json', JSON.stringify({ type }));
    await write('hook.ts', 'export default (error: Error) => console.log(error);');
    await write('text.ts', "export enum Text { Greeting = 'before' }");
    await write(
      'worker.ts',
      `import { url } from 'node:inspector';
      import { WorkerDefinition } from '@carillon/client';
      import { Text } from './text';
      const handler = () => [Text.Greeting, new URL(url()).host];
      export default { queues: [{ queue: '${type}', handler }] } satisfies WorkerDefinition;`,
    );
    const args = [
      '--watch',
      `--inspect=${port}`,
      'node_modules/.bin/carillon-worker',
      'worker.ts',
      '--on-crash=hook.ts',
    ];
    const child = spawn(process.execPath, args, { cwd, env: { CARILLON_URL: node.url } });
    let output = '';
    child.stderr.on('data', (data) => (output += data));
    const closed = once(child, 'close');
    t.after(() => child.kill() && closed);
    const printed = (pattern: RegExp) =>
      until(String(pattern), async () => pattern.exec(output) ?? undefined, 30_000).catch(() => assert.fail(output));
    await printed(/started for/);
    assert.deepEqual(await queue.run(null), ['before', `127.0.0.1:${port + 1}`]);

    await write('text.ts', "export enum Text { Greeting = 'after' }");

    await printed(/shutting down.*started for/s);
    assert.deepEqual(await queue.run(null), ['after', `127.0.0.1:${port + 1}`]);
  });

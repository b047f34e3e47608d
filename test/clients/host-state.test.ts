/** The libraries leave the global state of their application alone. Go's test is `clients/go/host_test.go`. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { startDevNode } from '../helpers/dev-node.ts';
import { startNatsServer } from '../helpers/nats-server.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { pythonPath } from '../helpers/python-path.ts';
import { runProgram } from './programs.ts';

const ROOT = projectRoot();
const nats = await startNatsServer();
after(() => nats.stop());
const node = await startDevNode({ args: ['--nats-url', nats.url] });

for (const [transport, url] of Object.entries({ HTTP: node.url, NATS: nats.url }))
  test(`the TypeScript library changes no global state and prints nothing, over ${transport}`, async () => {
    const program = join(ROOT, 'dist/test/clients/hosts/typescript.js');

    const printed = await runProgram([process.execPath, program], { environment: { CARILLON_URL: url } });

    assert.deepEqual(printed, { out: 'changed: \n', errors: '' });
  });

test('the Python library changes no global state and prints nothing', async () => {
  const environment = { CARILLON_URL: node.url, PYTHONPATH: await pythonPath(ROOT) };

  const printed = await runProgram(['python3', join(ROOT, 'test/clients/hosts/python.py')], { environment });

  assert.deepEqual(printed, { out: 'changed: \n', errors: '' });
});

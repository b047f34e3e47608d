import assert from 'node:assert/strict';
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';

const FUNCTIONS = fileURLToPath(new URL('../executors/fixtures', import.meta.url));
const SHELL = { name: 'shell', schedule: '@manually', command: 'pwd' };
interface FinishedRun {
  readonly executions: readonly { readonly output: string }[];
}

const FUNCTION = { module: 'sample.js', export: 'whereAmI' };

test("jobs keep running after the node's working directory is deleted, and use it again once it is recreated", async () => {
  const workingDirectory = join(await temporaryDirectory(), 'release');
  const tmpDir = await temporaryDirectory();
  await mkdir(workingDirectory);
  const args = ['--functions-dir', FUNCTIONS];
  const node = await startDevNode({ workingDirectory, args, environment: { TMPDIR: tmpDir } });
  const functionJob = { name: 'function', schedule: '@manually', executor: 'function', executor_config: FUNCTION };
  for (const body of [SHELL, functionJob]) await node.call('POST', '/v1/jobs', { body });
  const run = async () => {
    const responses = await Promise.all(
      [SHELL, functionJob].map(({ name }) => node.call('POST', `/v1/jobs/${name}/run`)),
    );
    return responses.map(({ body }) => (body['run'] as FinishedRun).executions[0]?.output);
  };

  await rm(workingDirectory, { recursive: true });
  const outputsAfterDeletion = await run();
  await mkdir(workingDirectory);
  const outputsAfterRecreation = await run();
  await node.stop();

  assert.deepEqual(outputsAfterDeletion, [`${tmpDir}\n`, `${tmpDir}\n`]);
  assert.deepEqual(outputsAfterRecreation[0], `${workingDirectory}\n`);
});

test('a server exits with code 6 if its data directory is deleted', async () => {
  const node = await startDevNode();

  await rm(node.directory, { recursive: true, maxRetries: 5 });

  const { code } = await until('the server exits', () => Promise.race([node.ended, undefined]));
  assert.equal(code, 6);
  assert.match(node.log(), /was deleted or moved/);
});

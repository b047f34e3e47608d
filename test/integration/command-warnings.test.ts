/** A suggested command reaches the user once and intact. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { type DevNode, startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';

const COMMAND = 'false | cat; echo "Größe: 100% $(date +%F) a%20b"\necho done';
let node: DevNode;

before(async () => {
  node = await startDevNode();
});

after(() => node?.stop());

async function suggestions(...args: readonly string[]): Promise<readonly string[]> {
  const { code, out, error } = await node.cli(...args);
  assert.equal(code, 0, error);
  return `${out}\n${error}`
    .split(/Suggested command.*:\n/)
    .slice(1)
    .map((rest) => rest.split('\n\n')[0] ?? '');
}

test('saving shows the suggested command, even if it does not fit into the header', async () => {
  const long = `${COMMAND} ${'ü'.repeat(3_000)}`;

  assert.deepEqual(await suggestions('job', 'add', 'short', '--command', COMMAND), [`set -e\n${COMMAND}`]);
  assert.deepEqual(await suggestions('job', 'add', 'long', '--command', long), [`set -e\n${long}`]);
  assert.deepEqual(await suggestions('job', 'update', 'short', '--command', `set -e\n${COMMAND}`), []);
});

test('adopting the defaults shows it, and keeps the command', async () => {
  await node.call('PUT', '/v1/jobs/old', { body: { schedule: '@manually', command: COMMAND } });

  assert.deepEqual(await suggestions('job', 'update', 'old', '--defaults', '2027'), [`set -e\n${COMMAND}`]);
  const { body } = await node.call('GET', '/v1/jobs/old?consistent=true');
  assert.equal((body['executor_config'] as { command: string }).command, COMMAND);
});

test('an import shows it', async () => {
  const file = join(await temporaryDirectory(), 'crontab');
  await writeFile(file, '@daily /bin/false; date +\\%F\n');

  assert.deepEqual(await suggestions('import', 'crontab', file, '--home', '/'), ['set -e; /bin/false; date +%F']);
});

test('a check returns it as a separate value', async () => {
  const job = { name: 'draft', schedule: '@manually', defaults: 2027, command: COMMAND };

  const { body } = await node.call('POST', '/v1/check', { body: job });

  const advice = body['command_advice'] as { suggested: string; warning: string };
  assert.equal(advice.suggested, `set -e\n${COMMAND}`);
  assert.deepEqual(body['warnings'], [advice.warning]);
});

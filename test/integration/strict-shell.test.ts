/** A failed command or pipeline fails a shell job that sets no option. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { type DevNode, startDevNode } from '../helpers/dev-node.ts';

const CONDITION = 'if (echo dead; exit 3) | grep -q dead; then echo restart; fi';
const FAILED = 'exit status 1\n';
let node: DevNode;
let jobs = 0;

before(async () => {
  node = await startDevNode();
});

after(() => node?.stop());

/** Returns whether the CLI succeeded, and what it printed on standard output. */
async function endingOf(...args: readonly string[]): Promise<readonly [boolean, string]> {
  const { code, out } = await node.cli(...args);
  return [code === 0, out];
}

/** Saves a job through the API, and returns the outcome and output of one run. */
async function run(command: string, fields: object = {}): Promise<readonly unknown[]> {
  jobs += 1;
  const path = `/v1/jobs/job-${jobs}`;
  const saved = await node.call('PUT', path, { body: { schedule: '@manually', command, ...fields } });
  assert.equal(saved.status, 201, saved.text);
  await node.call('POST', `${path}/run`);
  const [execution] = (await node.call('GET', `${path}/executions?consistent=true`)).items;
  return [execution?.['success'], execution?.['output'] ?? ''];
}

test('a script stops at the first command that fails', async () => {
  assert.deepEqual(await run('echo a; false; echo b'), [false, `a\n${FAILED}`]);
  assert.deepEqual(await run('test -d /missing\necho b'), [false, FAILED]);
});

test('a failure inside a command substitution stops a script, also one with a pipeline', async () => {
  for (const ending of ['', ' | cat'])
    assert.deepEqual(await run(`folder=$(false; pwd); echo "$folder"${ending}`), [false, FAILED]);
});

test('errexit: false, set +e or a #! line lets a script continue', async () => {
  assert.deepEqual(await run('false; echo b', { errexit: false }), [true, 'b\n']);
  assert.deepEqual(await run('set +e; false; echo b'), [true, 'b\n']);
  assert.deepEqual(await run('#!/bin/sh\nfalse; echo b'), [true, 'b\n']);
});

test('a failure inside a pipeline fails the run, and SIGPIPE does not', async () => {
  assert.deepEqual(await run('false | cat'), [false, FAILED]);
  assert.deepEqual(await run('if echo a | grep -q a; then false | cat; fi'), [false, FAILED]);
  assert.deepEqual(await run('false | cat', { pipefail: false }), [true, '']);
  assert.deepEqual(await run('first=$(yes | head -1); echo $first'), [true, 'y\n']);
});

test('a job whose pipeline is a condition is refused until it sets pipefail either way', async () => {
  const refused = await node.call('PUT', '/v1/jobs/tested', { body: { schedule: '@manually', command: CONDITION } });

  assert.equal(refused.status, 400);
  assert.match(String(refused.body['detail']), /pipefail: must be set, because the pipeline in line 1 is a condition/);
  assert.deepEqual(await run(CONDITION, { pipefail: false }), [true, 'restart\n']);
  assert.deepEqual(await run(CONDITION, { pipefail: true }), [true, '']);
});

test('a script with success_exit_codes is refused until it sets errexit either way', async () => {
  const [command, fields] = ['(exit 24); echo uploaded', { executor_config: { success_exit_codes: '24' } }];

  const refused = await node.call('PUT', '/v1/jobs/listed', { body: { schedule: '@manually', command, ...fields } });

  assert.equal(refused.status, 400);
  assert.match(String(refused.body['detail']), /errexit: must be set, because .*success_exit_codes/);
  assert.deepEqual(await run(command, { ...fields, errexit: false }), [true, 'uploaded\n']);
  assert.equal((await run(command, { ...fields, errexit: true }))[0], true);
});

test('a script that reads the status of a failed command is refused until it sets errexit either way', async () => {
  const command = 'false; status=$?; echo cleanup; exit $status';

  const refused = await node.call('PUT', '/v1/jobs/reading', { body: { schedule: '@manually', command } });

  assert.equal(refused.status, 400);
  assert.match(String(refused.body['detail']), /errexit: must be set, because .*before it reads \$\?/);
  assert.deepEqual(await run(command, { errexit: false }), [false, `cleanup\n${FAILED}`]);
  assert.deepEqual(await run(`set +e; ${command}`), [false, `cleanup\n${FAILED}`]);
});

test('job add follows the same rules, and has flags for both fields', async () => {
  assert.match((await node.cli('job', 'add', 'added', '--command', CONDITION)).error, /pipefail.*must be set/);
  await node.cli('job', 'add', 'lenient', '--command', `false; ${CONDITION}`, '--no-errexit', '--no-pipefail');

  assert.deepEqual(await endingOf('job', 'run', 'lenient'), [true, 'restart\n']);
});

test("a run's own command is strict too, and chooses pipefail with set", async () => {
  await node.call('PUT', '/v1/jobs/plain', { body: { schedule: '@manually', command: 'true' } });

  for (const path of ['/v1/exec', '/v1/jobs/plain/run']) {
    const refused = await node.call('POST', path, { body: { command: CONDITION } });
    assert.equal(refused.status, 400, path);
    assert.match(String(refused.body['detail']), /is a condition.*set -o pipefail.*set \+o pipefail/);
  }
  assert.deepEqual(await endingOf('exec', 'false | cat; echo b'), [false, '']);
  assert.deepEqual(await endingOf('exec', `set +o pipefail; ${CONDITION}`), [true, 'restart\n']);
  assert.deepEqual(await endingOf('exec', `set -o pipefail; ${CONDITION}`), [true, '']);
});

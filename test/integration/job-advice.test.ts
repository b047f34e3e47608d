/** Warnings about jobs that would not do what they seem to, and the remedies that the warnings give. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { startDevNode } from '../helpers/dev-node.ts';

const node = await startDevNode();
after(() => node.stop());
await node.call('PUT', '/v1/secrets/api', { body: { value: 'sample-value' } });
const REFERENCE = `\${secret:api}`;

async function warningsOf(fields: object): Promise<string> {
  const reply = await node.call('PUT', '/v1/jobs/job', { body: { schedule: '@manually', ...fields } });
  assert.ok(reply.status < 300, reply.text);
  return [reply.body['warnings'] ?? []].flat().join('\n');
}

function request(options: object): object {
  return { executor: 'http', executor_config: { method: 'POST', url: node.url, expectCode: '200', ...options } };
}

test('secret:NAME inside a text gets one warning with the form that works', async () => {
  for (const fields of [
    request({ headers: 'Authorization: Bearer secret:api' }),
    request({ headers: 'X-Key: secret:api\nAuthorization: Bearer secret:api' }),
    request({ url: `${node.url}/?key=secret:api&page=1` }),
    request({ body: 'key\nsecret:api' }),
    { command: 'true', env: { DATABASE: 'postgres://app:secret:api@db/shop' } },
  ])
    assert.match(await warningsOf(fields), /^secret:api [^\n]* write \$\{secret:api\}[^\n]*$/);
  assert.match(await warningsOf({ command: 'echo Bearer secret:api' }), /^secret:api [^\n]* through env[^\n]*$/);
  const arn = 'arn:aws:secretsmanager:eu-west-1:123456789012:secret:api';
  for (const body of [`Bearer ${REFERENCE}`, 'secret:api', '$secret:api', `$${REFERENCE}`, 'topsecret:api', arn])
    assert.equal(await warningsOf(request({ body })), '', body);
});

test('the advised form of a secret also works as standard input', async () => {
  const fields = { env: { KEY: REFERENCE }, executor_config: { payload: REFERENCE } };
  await warningsOf({ ...fields, command: 'test "$(cat) $KEY" = "sample-value sample-value"' });

  assert.equal((await node.cli('job', 'run', 'job')).code, 0);
  assert.match((await node.call('GET', '/v1/jobs/job')).text, /"payload": ?"secret:api"/, 'as older agents read it');
});

test('job update reports smaller limits that still apply, and its advice removes them', async () => {
  await warningsOf({ command: 'true', executor_config: { timeout: '1s', memory_limit: '64MB' } });

  const raised = await node.cli('job', 'update', 'job', '--timeout', '1h', '--memory', '1GB');
  const advice = raised.error.match(/--executor-config \w+-/g)?.flatMap((flag) => flag.split(' ')) ?? [];
  const fixed = await node.cli('job', 'update', 'job', ...advice);

  assert.match(raised.error, /timeout 1h has no effect: .*executor_config.timeout 1s still applies/);
  assert.deepEqual([advice.length, fixed.code, fixed.error], [4, 0, '']);
  assert.equal(await warningsOf({ ...request({ timeout: '0' }), timeout: '1h' }), '');
  assert.match(await warningsOf({ ...request({ timeout: '30' }), timeout: '1h' }), /timeout 30 still applies/);
});

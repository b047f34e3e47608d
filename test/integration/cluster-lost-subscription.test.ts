/** The built-in NATS loses an agent's subscription, as `nats-server` 2.9.10 can during a reload. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startForAgents } from '../helpers/agent-identities.ts';
import { secretFile } from '../helpers/cluster.ts';
import { MODULES_COMMAND, until } from '../helpers/dev-node.ts';

const WARNING = /this agent hears the leader but/;
const PRELOAD = new URL('./fixtures/lost-subscription.js', import.meta.url).href;

test('an agent whose subscription is lost warns, moves to another NATS server and runs its waiting job', async (context) => {
  const cluster = await startForAgents(3);
  context.after(() => cluster.close());
  const joinArgs = async (body = {}) => ['--join-token-file', await secretFile(await cluster.createJoinToken(body))];
  const healthy = await cluster.startAgent('healthy', await joinArgs());
  const job = { name: 'report', schedule: '@manually', command: 'echo done', tags: { role: 'db' }, start_within: '5m' };
  await cluster.call('POST', '/v1/jobs', { body: job, status: 201 });

  const command = ['env', `NODE_OPTIONS=--import=${PRELOAD}`, ...MODULES_COMMAND] as const;
  const faulty = await cluster.startAgent('faulty', await joinArgs({ tags: job.tags }), command);
  await cluster.call('POST', '/v1/jobs/report/run?wait=false', { status: 202 });
  const succeeded = async () => {
    const { items } = await cluster.call('GET', '/v1/jobs/report/executions');
    return items.some(({ outcome }) => outcome === 'succeeded') ? items : undefined;
  };
  const attempts = await until('the job has run', succeeded, 120_000);

  // The leader records an order that NATS could not deliver as a refused attempt.
  const started = attempts.filter(({ outcome }) => outcome !== 'refused');
  assert.deepEqual(
    started.map(({ node_name, output }) => [node_name, output]),
    [['faulty', 'done\n']],
  );
  assert.match(faulty.log(), WARNING);
  assert.doesNotMatch(healthy.log(), WARNING);
});

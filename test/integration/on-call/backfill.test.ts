/** Backfills on the command line, against a real node. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { WorkflowRun } from '../../../src/api/workflows/schemas.ts';
import { carillon, spawnCarillon } from '../../cli/cli.ts';
import { startDevNode, until } from '../../helpers/dev-node.ts';
import { NIGHTS, putNightly, SLOW_COMMAND } from '../../helpers/nightly-workflow.ts';
import { startNodeWithPast } from '../../helpers/node-past.ts';

let node = await startNodeWithPast();
after(() => node.stop());

const cli = (...args: string[]) => carillon(args, { env: { CARILLON_URL: node.url } });
const backfill = (job: string) => [
  'job',
  'backfill',
  job,
  '--from',
  '2025-03-01',
  '--to',
  '2025-03-04',
  '--wait-workflow',
];

async function listItems<Item>(path: string): Promise<Item[]> {
  return (await node.call('GET', path)).body['items'] as Item[];
}

function untilLoading(job: string): Promise<unknown> {
  return until(
    'the first night is loading',
    async () => (await listItems(`/v1/runs?job=${job}-load&state=running`))[0],
  );
}

test('the CLI backfills three nights of a workflow', async () => {
  const release = await putNightly(node, 'sales');
  const id = (await cli(...backfill('sales'), '--detach')).out.trim();
  await untilLoading('sales');
  assert.match((await cli('backfill', 'list', '--active')).out, /sales .* running +1 active, 2 not started/);
  await cli('job', 'pause', 'sales');
  await release();
  await until(
    'the backfill is paused',
    async () => /: paused \(1 succeeded/.exec((await cli('backfill', 'show', id)).out)?.[0],
  );

  await node.stop('SIGKILL');
  node = await startDevNode({ directory: node.directory });
  await cli('job', 'resume', 'sales');
  const { code, out, error } = await cli('backfill', 'wait', id);

  assert.equal(code, 0, error);
  assert.deepEqual(out.match(/^\S+(?=T03:00:00\+09:00 {2}succeeded .*: succeeded$)/gm), NIGHTS);
  assert.deepEqual(
    (await listItems<WorkflowRun>('/v1/workflows?job=sales')).map((workflow) => workflow.logical_date).reverse(),
    NIGHTS,
  );
});

test('the CLI shows which nightly workflow run was slow, and in which step', async () => {
  await putNightly(node, 'stock', SLOW_COMMAND);
  assert.equal((await cli(...backfill('stock'))).code, 0);

  const night =
    (await cli('workflow', 'list', 'stock')).out.split('\n').find((line) => line.includes('2025-03-02')) ?? '';
  const shown = await cli('workflow', 'show', /\S+-w\w{26}/.exec(night)?.[0] ?? '');

  assert.match(night, / [1-9][\d.]* ?s\b/);
  assert.match(shown.out, /^stock-load +succeeded .* [1-9][\d.]* ?s\b/m);
});

test('a backfill with --wait-workflow waits for the approval of each nightly workflow run', async () => {
  await cli('job', 'put', '--name', 'build', '--schedule', '@daily', '--command', 'true');
  await cli('job', 'put', '--name', 'deploy', '--after', 'build', '--approve-within', '1h', '--command', 'true');
  const args = ['job', 'backfill', 'build', '--from', '48h', '--wait-workflow', '--json'];
  const result = spawnCarillon(args, { env: { CARILLON_URL: node.url } });

  for (const night of [1, 2]) {
    const waiting = () => listItems<WorkflowRun>('/v1/workflows?job=build&state=waiting');
    const { id } = await until(`night ${night} needs an approval`, async () => (await waiting())[0]);
    const { code, error } = await cli('workflow', 'approve', id, 'deploy');
    assert.equal(code, 0, error);
  }

  assert.equal((await result).out.match(/"workflow_state":"succeeded"/g)?.length, 2);
});

for (const [verb, exitCode, message] of [
  ['pause', 1, /was paused meanwhile, with 2 times left/],
  ['disable', 125, /is disabled: enable it first/],
] as const)
  test(`"job ${verb}" stops a backfill that is running in the foreground`, async () => {
    const release = await putNightly(node, verb);
    const result = cli(...backfill(verb));
    await untilLoading(verb);

    await node.call('POST', `/v1/jobs/${verb}/${verb}`);
    await release();

    const { code, error } = await result;
    assert.match(error, message);
    assert.equal(code, exitCode);
  });

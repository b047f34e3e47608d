/** A run resumes from its checkpoint after an undone deletion or purge, a failover and a restart. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { at } from '../../api/http-transport.ts';
import { DirectWorker } from '../../api/workers/checkpoint-fixture.ts';
import { restoredRun, restoreStep } from '../../helpers/job-restore.ts';
import { test } from '../../helpers/slow.ts';
import { printed, UndoCluster } from './undo-cluster.ts';

const SLOW = { slow: true };
const PHASES = ['failed', 'retrying', 'running'] as const;
const checkpointOf = (phase: string) => `{"was":"${phase}","row":12345678901234567890}`;

function workerOf(cluster: UndoCluster, id: string): DirectWorker {
  return new DirectWorker((method, url, body) => cluster.call(method, url.slice('/v1/'.length), body), 'mail', id);
}

/** The queue has a run with a checkpoint in each phase. */
async function startWithRuns(t: TestContext, phases: readonly (typeof PHASES)[number][] = PHASES) {
  const cluster = await UndoCluster.start(t);
  await cluster.call('DELETE', 'jobs/mail');
  await cluster.call('PUT', 'queues/mail', { retries: 1, retry: { delay: '1h', max_delay: '1h' } });
  const worker = workerOf(cluster, 'a');
  for (const phase of phases) {
    await cluster.enqueue({ payload: phase });
    const task = await worker.take();
    assert.equal((await worker.save(task, 1, checkpointOf(phase))).status, 200);
    if (phase !== 'running') await worker.end(task, { error: 'down', ...(phase === 'failed' && { retry: false }) });
  }
  return { cluster, worker };
}

/** Starts the runs that are left, and returns their checkpoints. */
async function resumeAll(cluster: UndoCluster, worker: DirectWorker, count: number): Promise<readonly unknown[]> {
  await cluster.call('POST', 'jobs/mail/resume');
  await cluster.call('POST', 'queues/mail/failures/retry?all=true');
  await cluster.cli('run now --job mail --all');
  const checkpoints = [];
  while (checkpoints.length < count) checkpoints.push((await worker.take()).checkpoint);
  return checkpoints.sort();
}

test('an undone deletion returns the checkpoints of failed, retrying and running runs', SLOW, async (t) => {
  const { cluster } = await startWithRuns(t);

  await cluster.cli(printed(await cluster.cli('job delete mail --yes'), 'restore'));

  assert.deepEqual(await resumeAll(cluster, workerOf(cluster, 'b'), 3), PHASES.map(checkpointOf));
});

test('an undone deletion remembers which checkpoints may hold a secret', SLOW, async (t) => {
  const { cluster, worker } = await startWithRuns(t, ['retrying']);
  await cluster.enqueue({ payload: 'second' });
  const task = await worker.take();
  await cluster.call('PUT', 'queues/mail', { executor_config: { input: '"secret:db"' } });
  await worker.save(task, 1, '"hidden"');
  await cluster.call('PUT', 'queues/mail', { executor_config: { input: '"public"' } });
  const deleted = await cluster.cli('job delete mail --yes');
  await cluster.archived.cluster.runFor(5_000);

  await cluster.cli(printed(deleted, 'restore'));

  const rows = [...cluster.archived.cluster.replica.rows().values()].filter((row) => row.type === 'checkpoint');
  assert.deepEqual(Object.fromEntries(rows.map(({ data, mayHaveSecret }) => [data, mayHaveSecret])), {
    [checkpointOf('retrying')]: undefined,
    '"hidden"': true,
  });
});

for (const way of ['restore', 'run retry'])
  test(`after a purge, ${way} returns a retrying run with its checkpoint`, SLOW, async (t) => {
    const { cluster, worker } = await startWithRuns(t, ['retrying']);

    await cluster.cli(printed(await cluster.cli('queue purge mail'), way));

    assert.deepEqual(await resumeAll(cluster, worker, 1), [checkpointOf('retrying')]);
  });

test(
  'a run whose payload was edited after the backup returns without the checkpoint of the backup',
  SLOW,
  async (t) => {
    const { cluster } = await startWithRuns(t, ['retrying']);
    const [run] = await cluster.runs('retrying');
    await cluster.call('POST', 'jobs/mail/pause?hold=true');
    const { now, archived } = cluster;
    await cluster.call('POST', `runs/${run?.id}/retry`, { payload: 'edited' });
    await cluster.cli('job delete mail --yes');

    await cluster.cli(`restore ${archived.folder} --job mail --as-of ${now}`);

    assert.deepEqual(await resumeAll(cluster, workerOf(cluster, 'b'), 1), [undefined]);
  },
);

test('a restore refuses a checkpoint that is no JSON, or too large', SLOW, async (t) => {
  const cluster = await UndoCluster.start(t);

  for (const checkpoint of ['{"a":1}}', JSON.stringify('a'.repeat(16_383))]) {
    const restore = restoreStep('1-0', { runs: [restoredRun({ checkpoint })] });
    const { json } = await cluster.call('POST', 'jobs/mail/restores', { restore });
    assert.match(String(at(json, 'detail')), /a checkpoint must be compact JSON/);
  }
});

for (const fault of ['failOver', 'restart'] as const)
  test(`checkpoints survive ${fault === 'restart' ? 'a restart of all servers' : 'a failover'}`, SLOW, async (t) => {
    const { cluster } = await startWithRuns(t, ['failed', 'retrying']);

    await cluster[fault]();

    assert.deepEqual(await resumeAll(cluster, workerOf(cluster, 'b'), 2), PHASES.slice(0, 2).map(checkpointOf));
  });

import assert from 'node:assert/strict';
import { jobView } from '../../api/fake-backend.ts';
import { runView } from '../../api/views.ts';
import { test } from '../../helpers/slow.ts';
import { hashedRunId } from '../../jobs/hashed-run-id.ts';
import { carillon, serve } from '../cli.ts';

for (const subcommand of ['put', 'create']) {
  test(`the command "job ${subcommand}" stores a job`, { slow: true }, async () => {
    const { cli, backend } = await serve();

    const { code, error } = await cli(['job', subcommand, '--name', 'a', '--schedule', '@daily', '--command', 'date']);

    assert.equal(code, 0, error);
    assert.equal(backend.stored.get('a')?.job.schedule, '@daily');
  });
}

for (const subcommand of ['stop', 'cancel']) {
  test(`the command "run ${subcommand}" cancels a run`, async () => {
    const { cli, backend } = await serve();
    const run = runView(hashedRunId('0-2a', 'h', 'one'), { state: 'cancelled' });
    backend.stored.set('a', jobView('a'));
    backend.finished.set(run.id, { job: jobView('a'), run, executions: [] });

    const { code, out, error } = await cli(['run', subcommand, run.id]);

    assert.deepEqual([code, error, out], [0, '', `run ${run.id}: cancelled\n`]);
  });
}

for (const subcommand of ['again', 'retry']) {
  test(`the command "run ${subcommand}" retries a failed run`, async () => {
    const { cli, backend } = await serve();
    const run = runView('0-2a-s1795608000000', { state: 'failed' });
    backend.listed = { items: [{ run, nodes: [], startedMs: null, tookMs: null }], next: null };
    const retried = { type: 'retried', run: '0-2a-hrun0', state: 'pending' } as const;
    backend.answer = { type: 'settled', outcomes: [retried], failedRuns: 0, finishedNext: 1 };

    const { code, out, error } = await cli(['run', subcommand]);

    assert.deepEqual([code, error, out], [0, '', `${run.id} of a is retried as 0-2a-hrun0\n`]);
  });
}

test('`carillon notification` is an alias of `carillon message`', { slow: true }, async () => {
  const { cli } = await serve();

  const [message, notification] = [await cli(['message', 'list']), await cli(['notification', 'list'])];

  assert.equal(notification.code, 0, notification.error);
  assert.deepEqual(notification, message);
});

test('the help shows each alias next to its command', async () => {
  const [top, job, run] = [
    await carillon(['--help']),
    await carillon(['job', '--help']),
    await carillon(['run', '--help']),
  ];

  assert.equal(top.out.match(/^ {2}notification\|message /gm)?.length, 1);
  assert.equal(job.out.match(/^ {2}put\|create /gm)?.length, 1);
  assert.deepEqual(run.out.match(/^ {2}\w+\|\w+/gm), ['  retry|again', '  cancel|stop']);
});

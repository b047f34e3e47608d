import assert from 'node:assert/strict';
import { test } from '../../../helpers/slow.ts';
import { serve } from '../../cli.ts';
import { virtualCli } from '../../virtual-cli.ts';

test('`run stop` requires either run IDs or a key', async () => {
  const { cli } = await serve();

  const [noArguments, idAndKey, byJob] = await Promise.all([
    cli(['run', 'stop']),
    cli(['run', 'stop', '0-2a-h1', '--key', 'customer-9']),
    cli(['run', 'stop', '0-2a-h1', '--job', 'a']),
  ]);

  assert.match(noArguments.error, /specify either run IDs or --key/);
  assert.match(idAndKey.error, /specify either run IDs or --key/);
  assert.match(byJob.error, /carillon job stop a/);
  assert.deepEqual([noArguments.code, idAndKey.code, byJob.code], [125, 125, 125]);
});

const shortenPages = (url: string) => url.replace(/(find.*limit=)\d+/, '$11');
const cancelled = (...ids: readonly (string | undefined)[]) => ids.map((id) => `run ${id}: cancelled\n`).join('');

test('`run stop --key` cancels the active runs with that key, or reports that there are none', {
  slow: true,
}, async () => {
  const { cli, ok, enqueue } = await virtualCli({ executor: 'worker' }, shortenPages);
  const [id] = await enqueue({ key: 'customer-9', delay: '1h' }, { key: 'customer-8' });

  assert.equal(await ok('run stop --key customer-9 --job mail'), cancelled(id));
  assert.deepEqual(await cli('run stop --key customer-9'), {
    code: 0,
    out: '',
    error: 'no active run has the key customer-9\nhere, --key matches only deduplication keys: try --concurrency-key\n',
  });
});

test('`job stop` reports the remaining delayed runs, and cancels them with --delayed', {
  slow: true,
}, async () => {
  const { cli, ok, enqueue } = await virtualCli({ executor: 'worker' }, shortenPages);
  const [[older, delayed], [newer]] = [await enqueue({}, { delay: '1h' }), await enqueue({})];

  const { code, out, error } = await cli('job stop mail');

  assert.deepEqual([code, out], [0, cancelled(newer, older)]);
  assert.match(error, /^1 delayed run of job mail will still start; .*: carillon job stop mail --delayed\n$/m);
  assert.equal(await ok('job stop mail'), 'job mail has no run to cancel\n');
  assert.equal(await ok('job stop mail --delayed'), cancelled(delayed));
});

test('`job stop` exits with 125 if one of several runs could not be cancelled', { slow: true }, async () => {
  const { cli, enqueue } = await virtualCli({ executor: 'worker' }, (url) => url.replace(`${ids[0]}/`, '0-2a-h1/'));
  const ids: readonly string[] = await enqueue({}, {});

  const { code, out, error } = await cli('job stop mail');

  assert.deepEqual([code, out], [125, `run ${ids[1]}: cancelled\n`]);
  assert.match(error, /there is no run '0-2a-h1'/);
});

test("`job stop --json` prints each job's cancelled runs, and spares those behind their concurrency key", {
  slow: true,
}, async () => {
  const { ok, enqueue } = await virtualCli({ executor: 'worker' });
  await ok('queue create other');
  const [first] = await enqueue({ concurrency_key: 'k' }, { concurrency_key: 'k' });

  const { name, run } = JSON.parse(await ok('job stop other mail --json'));

  assert.deepEqual([name, run.id, run.state], ['mail', first, 'cancelled']);
});

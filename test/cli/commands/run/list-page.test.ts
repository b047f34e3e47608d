import assert from 'node:assert/strict';
import { test } from 'node:test';
import { virtualCli } from '../../virtual-cli.ts';

test('run list shows a numbered page of several types, with the total', async () => {
  const { cli, ok, post } = await virtualCli();
  await ok('queue create mail');
  await post('/v1/jobs/mail/runs', { runs: ['a', 'b', 'c', 'b', 'a'].map((type) => ({ type })) });

  const { out, error } = await cli('run list --job mail --type a,b --offset 1 --limit 2');

  assert.equal(out.match(/ mail +b /g)?.length, 2, out);
  assert.match(error, /runs 2 to 3 of 4; --offset 3 shows the next ones/);
});

test('a misspelt job is an error, although the API takes it for an empty queue', async () => {
  const { cli, ok } = await virtualCli();
  await ok('queue create mail');

  for (const command of [
    'list --offset 0',
    'list --phase waiting',
    'list --format csv',
    'count',
    'cancel --phase waiting',
  ]) {
    const { code, out, error } = await cli(`run ${command} --job mial`);

    assert.deepEqual([code, out], [125, ''], command);
    assert.match(error, /there is no job 'mial'; did you mean 'mail'/, command);
  }
});

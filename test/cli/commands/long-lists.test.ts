import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attemptView, jobView, runView } from '../../api/fake-backend.ts';
import { serve } from '../cli.ts';

test('`job list` prints all jobs, however many there are', async () => {
  const { cli, backend } = await serve();
  for (let number = 0; number < 1_100; number += 1) backend.stored.set(`job-${number}`, jobView(`job-${number}`));

  const json = await cli(['job', 'list', '--json']);
  const limited = await cli(['job', 'list', '--limit', '5']);

  assert.equal((JSON.parse(json.out) as unknown[]).length, 1_100);
  assert.equal(json.error, '');
  assert.equal(limited.error, '5 of 1100 jobs; --start and --limit show others\n');
});

test('with --json and no explicit limit, a truncated list prints a note on stderr', async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));
  const executions = Array.from({ length: 30 }, (_, number) => attemptView(`0-2a-s${number}-0-1`));
  backend.finished.set('x', { run: runView('x'), executions, job: null });

  const withExplicitLimit = await cli(['job', 'executions', 'a', '--json', '--limit', '7']);
  const truncated = await cli(['job', 'executions', 'a', '--json']);

  assert.equal((JSON.parse(truncated.out) as unknown[]).length, 20);
  assert.deepEqual(JSON.parse(truncated.error), { note: '20 of 30 attempts; --limit shows more' });
  assert.equal(withExplicitLimit.error, '');
});

test('`job resume --all` lists individually paused jobs, however many jobs there are', async () => {
  const { cli, backend } = await serve();
  for (let number = 0; number < 1_100; number += 1) backend.stored.set(`job-${number}`, jobView(`job-${number}`));
  const paused = { reason: '', sinceMs: 0, untilMs: null };
  backend.stored.set('last', { ...jobView('last'), paused });
  backend.submit = async () => ({ type: 'pauses', pauses: [] });

  const { out } = await cli(['job', 'resume', '--all']);

  assert.equal(out, 'still paused individually: last\n');
});

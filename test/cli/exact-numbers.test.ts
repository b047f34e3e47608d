import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attemptView, jobView, runView } from '../api/views.ts';
import { serve } from './cli.ts';

const INPUT = '{"id":12345678901234567890,"10":1.0,"2":0}';

test("the CLI sends the numbers in a function's input unchanged, whether they come from a file, a pipe or a flag", async () => {
  const { cli, backend } = await serve();
  const document = (name: string) =>
    `{"name":"${name}","schedule":"@daily","targets":1,"executor":"function","executor_config":{"module":"m.js","input":${INPUT}}}`;
  const config = ['--executor', 'function', '--executor-config', 'module=m.js', '--executor-config', `input=${INPUT}`];

  const singleJob = await cli(['job', 'put', '-'], document('one'));
  const severalJobs = await cli(['job', 'put', '-'], `[${document('two')}, ${document('three')}]\n${document('four')}`);
  const fromFlags = await cli(['job', 'put', '--name', 'five', '--schedule', '@daily', '--targets', '1', ...config]);
  const exported = await cli(['job', 'get', 'one', '--json']);
  const reimported = await cli(['job', 'put', '-', '--name', 'six'], exported.out);

  for (const { code, error } of [singleJob, severalJobs, fromFlags, reimported])
    assert.deepEqual([code, error], [0, '']);
  for (const name of ['one', 'two', 'three', 'four', 'five', 'six'])
    assert.ok((await cli(['job', 'get', name, '--json'])).out.includes(`"input":${INPUT}`), name);
  assert.equal(backend.stored.size, 6);
  assert.match((await cli(['job', 'get', 'one'])).out, /^executor_config .*"id":12345678901234567890/m);
});

test("every command shows large numbers in a run's result without losing precision", async () => {
  const { cli, backend } = await serve();
  backend.stored.set('a', jobView('a'));
  const execution = attemptView('0-2a-h1-0-1', { result: INPUT });
  backend.finished.set('0-2a-h1', { run: runView('0-2a-h1'), executions: [execution], job: null });

  for (const command of [
    ['run', 'show', '0-2a-h1'],
    ['run', 'wait', '0-2a-h1'],
    ['run', 'logs', '0-2a-h1'],
    ['job', 'executions', 'a', '--output'],
    ['job', 'executions', 'a', '0-2a-h1-0-1'],
  ]) {
    const { out } = await cli(command);
    assert.match(out, /^result .*"id":12345678901234567890/m, command.join(' '));
  }
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { configWithLimits } from '../../../src/jobs/executor-kinds/job-limits.ts';
import { checkShellFields } from '../../../src/jobs/executor-kinds/shell-fields.ts';
import { fullJob, type Json } from '../../../src/jobs/job.ts';
import { readShellOptions } from '../../../src/jobs/options/shell-options.ts';

function warningsOf(config: Readonly<Record<string, Json>>): string {
  const parsed = readShellOptions({ shell: 'true', ...config });
  assert.ok(parsed.type === 'options');
  return parsed.warnings.join('\n');
}

const JOB = fullJob({ name: 'a', executor: 'shell', executorConfig: { command: 'date', env: 'A=1,B=2' } });

test('saving a job warns if pipefail has no effect', () => {
  assert.match(
    warningsOf({ command: '#!/usr/bin/env python3\n', pipefail: 'true' }),
    /pipefail has no effect: .*python3/,
  );
  assert.match(warningsOf({ command: 'date', shell: 'false', pipefail: 'true' }), /pipefail has no effect: no shell/);
});

test("a shell job's fields are passed to the executor, and the job's `env` overrides `executor_config.env`", () => {
  const config = configWithLimits({ ...JOB, env: { B: 'x,y' }, pipefail: true, processes: 7 });

  assert.deepEqual(config, {
    command: 'date',
    env: '{"A":"1","B":"x,y"}',
    pipefail: 'true',
    allow_sigpipe: 'true',
    processes: '7',
  });
  assert.deepEqual(configWithLimits(JOB), JOB.executorConfig);
});

test('job fields that the executor does not support are rejected with an error that names them', () => {
  const http = { ...JOB, executor: 'http', env: { A: '1' }, pipefail: true, processes: 7, background: 'end' } as const;

  assert.deepEqual(
    checkShellFields(http).map(({ field }) => field),
    ['env', 'pipefail', 'processes', 'background'],
  );
  assert.deepEqual(checkShellFields({ ...JOB, executor: 'backup-program', background: 'end' }), []);
  assert.deepEqual(
    checkShellFields({ ...JOB, env: { 'A B': '1', C: '\0', D: '1' } }).map(({ field }) => field),
    ['env.A B', 'env.C'],
  );
  assert.deepEqual(checkShellFields({ ...JOB, executor: 'http' }), []);
});

test('an invalid exit code list is refused until it is corrected or removed', () => {
  assert.notEqual(readShellOptions({ command: 'true', success_exit_codes: 'any' }).type, 'options');
  for (const codes of ['1-255', ''])
    assert.equal(readShellOptions({ command: 'true', success_exit_codes: codes }).type, 'options');
});

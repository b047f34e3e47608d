import assert from 'node:assert/strict';
import { test } from 'node:test';
import { configWithLimits, smallerLimitWarnings } from '../../../src/jobs/executor-kinds/job-limits.ts';
import { fullJob, type Job } from '../../../src/jobs/job.ts';

const MINUTE = { timeoutMs: 60_000 };
const GIGABYTE = { memoryBytes: 2 ** 30 };

test('the lower limit applies when both the job and its executor options set one', () => {
  for (const [executor, limits, options, expected] of [
    ['shell', {}, { timeout: '5m' }, { timeout: '5m' }],
    ['shell', MINUTE, {}, { timeout: '60000ms' }],
    ['shell', MINUTE, { timeout: '5m' }, { timeout: '60000ms' }],
    ['shell', MINUTE, { timeout: '5s' }, { timeout: '5000ms' }],
    ['shell', { timeoutMs: 0 }, { timeout: '5m' }, { timeout: '5m' }],
    ['shell', MINUTE, { timeout: '0s' }, { timeout: '60000ms' }],
    ['http', MINUTE, { timeout: '20' }, { timeout: '20000ms' }],
    ['shell', GIGABYTE, { mem_limit: '2GB' }, { mem_limit: '1073741824B' }],
    ['shell', GIGABYTE, { memory_limit: '1KB' }, { memory_limit: '1KB', mem_limit: '1024B' }],
    ['function', GIGABYTE, { mem_limit: '' }, { mem_limit: '1073741824B' }],
  ] satisfies readonly (readonly [string, Partial<Job>, Job['executorConfig'], Job['executorConfig']])[]) {
    const config = configWithLimits(fullJob({ name: 'job', executor, executorConfig: options, ...limits }));

    assert.deepEqual(config, expected, `${executor} ${JSON.stringify(options)}`);
  }
});

test('a timeout gets a warning only if a smaller executor option overrides it', () => {
  const warnings = (timeout: string) =>
    smallerLimitWarnings(fullJob({ name: 'a', executor: 'shell', executorConfig: { timeout }, ...MINUTE }));

  assert.match(warnings('5s').join(), /^timeout 1m has no effect/);
  assert.deepEqual([...warnings('1m'), ...warnings('5m')], []);
});

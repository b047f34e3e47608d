import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkOptions } from '../../../src/jobs/job-check.ts';
import { ShellWorld } from './shell-world.ts';

const LISTS = { success_exit_codes: '1 24,143', no_retry_exit_codes: '2, 64-78' };

for (const launcher of ['starter', 'spawn'] as const) {
  const world = new ShellWorld(launcher);

  test(`listed exit codes decide the outcome and the retry, and stay recorded (${launcher})`, async () => {
    for (const [code, outcome, retryInMs] of [
      [0, 'succeeded', undefined],
      [24, 'succeeded', undefined],
      [63, 'failed', 1_000],
      [64, 'failed', null],
      [78, 'failed', null],
      [79, 'failed', 1_000],
    ] as const) {
      const ending = await world.run(`printf 'result=7\nretry=1s' >"$CARILLON_REPORT"; exit ${code}`, LISTS);

      assert.deepEqual(
        [ending.exitCode, ending.outcome, ending.retryInMs, ending.result],
        [code, outcome, retryInMs, outcome === 'succeeded' ? '7' : null],
      );
    }
  });

  test(`a command that timed out or could not start is no listed success (${launcher})`, async () => {
    const late = await world.run("trap 'exit 24' TERM; sleep 60 & wait", { ...LISTS, timeout: '100ms' });
    const unstarted = await world.run('true', { success_exit_codes: '1-255', cwd: `${world.directory}/none` });

    assert.deepEqual([late.outcome, unstarted.outcome], ['timed-out', 'failed']);
  });
}

test('unreadable and contradictory exit code lists are refused', () => {
  for (const codes of ['256', '-1', '9-3', '1.5', 'TERM', ',', '0', '20-30']) {
    const { faults } = checkOptions('shell', { command: 'true', ...LISTS, no_retry_exit_codes: codes });

    assert.equal(faults[0]?.field, 'executor_config.no_retry_exit_codes', codes);
  }
});

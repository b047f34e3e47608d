import assert from 'node:assert/strict';
import type { Job } from '../../../src/jobs/job.ts';
import { adviseOnCommand } from '../../../src/jobs/shell/advice.ts';
import { bySize } from '../../helpers/size.ts';
import { test } from '../../helpers/slow.ts';
import { CRON_LINES, type CronLine, MORE_LINES } from './cron-lines.ts';
import { NEEDS_SHELLS, SHELLS, type Shell, StandIns, shellJob } from './stand-ins.ts';

const SAMPLE = CRON_LINES.filter((_, at) => at % 4 === 1);

async function tryDays(standIns: StandIns, job: Job, shell: Shell, [, producer, expected = {}]: CronLine) {
  const work = await standIns.run(job, shell, 'work');
  const idle = await standIns.run(job, shell, 'idle');
  const failure = await standIns.run(job, shell, 'failure', producer);
  const isCalled = (start: string): boolean => failure.calls.some((call) => call.startsWith(start));
  const isRight =
    work.status === 0 &&
    (idle.status === 0) === !expected.failsIfIdle &&
    (failure.status !== 0) === !expected.recovers &&
    (expected.skips === undefined || !isCalled(expected.skips)) &&
    isCalled(expected.keeps ?? '');
  // A correction makes the same calls, except that `xargs -r` omits the one without arguments.
  return { isRight, calls: [work.calls, idle.calls.filter((call) => call !== 'rm ')].join() };
}

async function judge(standIns: StandIns, lines: readonly CronLine[], defaults: Job['defaults']) {
  const verdicts: Record<'right' | 'needless' | 'silent' | 'warned' | 'corrected' | 'miscorrected', string[]> = {
    ...{ right: [], needless: [], silent: [], warned: [], corrected: [], miscorrected: [] },
  };
  for (const line of lines) {
    const job = shellJob(line[0], defaults);
    const advice = adviseOnCommand(job);
    const { isRight, calls } = await tryDays(standIns, job, 'dash', line);
    const ifWrong = advice === undefined ? 'silent' : advice.suggested === undefined ? 'warned' : 'corrected';
    verdicts[isRight ? (advice ? 'needless' : 'right') : ifWrong].push(line[0]);
    if (advice?.suggested === undefined) continue;
    const corrected = shellJob(advice.suggested, defaults);
    assert.equal(adviseOnCommand(corrected), undefined);
    // With the 2026 defaults, nearly all corrections start bash themselves.
    for (const shell of defaults === 2027 ? SHELLS : SHELLS.slice(0, 1)) {
      const result = await tryDays(standIns, corrected, shell, line);
      if (!result.isRight || result.calls !== calls) verdicts.miscorrected.push(`${shell}: ${advice.suggested}`);
    }
  }
  return verdicts;
}

for (const [title, lines, defaults] of [
  ['cron lines', CRON_LINES, 2027],
  ['imported cron lines', bySize({ quick: SAMPLE, all: SAMPLE, long: CRON_LINES }), 2026],
  ['less common lines', MORE_LINES, 2027],
] as const)
  test(`${title} get the right result or a warning`, {
    slow: true,
    ...NEEDS_SHELLS,
  }, async (context) => {
    const standIns = new StandIns();
    context.after(() => standIns.close());

    const verdicts = await judge(standIns, lines, defaults);

    context.diagnostic(
      Object.entries(verdicts)
        .map(([verdict, lines]) => `${lines.length} ${verdict}`)
        .join(', '),
    );
    assert.deepEqual(verdicts.miscorrected, []);
    assert.ok(verdicts.silent.length <= 5, verdicts.silent.join('\n'));
    assert.ok(verdicts.needless.length <= 3, verdicts.needless.join('\n'));
    assert.ok(verdicts.warned.length <= 5, verdicts.warned.join('\n'));
  });

import assert from 'node:assert/strict';
import { pipefailRefusal } from '../../../src/jobs/shell-refusals.ts';
import { commandWarning } from '../../../src/jobs/shell/advice.ts';
import { test } from '../../helpers/slow.ts';
import { CRON_LINES, type CronLine, MORE_LINES } from './cron-lines.ts';
import { NEEDS_SHELLS, SHELLS, type Shell, StandIns, shellJob } from './stand-ins.ts';

const OPTIONS = { slow: true, ...NEEDS_SHELLS };

async function judge(standIns: StandIns, shell: Shell, [command, producer, expected = {}]: CronLine) {
  const job = shellJob(command);
  const work = await standIns.run(job, shell, 'work');
  const idle = await standIns.run(job, shell, 'idle');
  const failure = await standIns.run(job, shell, 'failure', producer);
  const isCalled = (start: string): boolean => failure.calls.some((call) => call.startsWith(start));
  return {
    succeedsWithWork: work.status === 0,
    isRightIfIdle: (idle.status === 0) === !expected.failsIfIdle,
    isRightIfFailed: (failure.status !== 0) === !expected.recovers && !(expected.skips && isCalled(expected.skips)),
    cleansUp: isCalled(expected.keeps ?? ''),
  };
}

test(
  'with the defaults, a cron line fails if its producer does, and succeeds with work, or else gets a warning',
  OPTIONS,
  async (context) => {
    const standIns = new StandIns();
    context.after(() => standIns.close());
    const wrong: string[] = [];

    for (const line of [...CRON_LINES, ...MORE_LINES]) {
      const [command] = line;
      if ((await pipefailRefusal(command, 'true')) ?? commandWarning(shellJob(command))) continue;
      const { succeedsWithWork, isRightIfFailed } = await judge(standIns, 'dash', line);
      if (!succeedsWithWork || !isRightIfFailed) wrong.push(command);
    }

    // `|| true` asks for it, and the manual says that a failure inside an argument is ignored.
    assert.deepEqual(wrong, [
      'grep DENIED app.log | mail -s denied root || true',
      'echo "disk: $(df | tail -1)" | mail -s disk root',
      '[ -f ready ] && report | logger || true',
    ]);
  },
);

test(
  'the remedies in the warnings and in the manual give the right result in every shell',
  OPTIONS,
  async (context) => {
    const standIns = new StandIns();
    context.after(() => standIns.close());
    const remedies: readonly CronLine[] = [
      ['pg_dump shop > shop.sql; rsync shop.sql vault:; echo done', 'pg_dump', { skips: 'rsync' }],
      ['#!/bin/sh\nset -e\npg_dump shop > shop.sql\nrsync shop.sql vault:', 'pg_dump', { skips: 'rsync' }],
      [`ssh db "bash -o pipefail -c 'pg_dump shop | gzip'" > shop.gz`, 'pg_dump'],
      ['report || { echo failed | mail root; exit 1; }', 'report', { keeps: 'mail' }],
      ['report || true; uptime', 'report', { recovers: true, keeps: 'uptime' }],
      ['set +e; report; uptime', 'report', { recovers: true, keeps: 'uptime' }],
      ['{ grep DENIED app.log || [ $? = 1 ]; } | mail root; echo done', 'app.log'],
      ['grep DENIED app.log || exit 1', 'app.log', { failsIfIdle: true }],
      ["systemctl stop app; trap 'systemctl start app' EXIT; tar cf - site", 'tar', { keeps: 'systemctl start' }],
      ['report & wait $!', 'report'],
      ['status=0; report || status=$?; uptime; exit $status', 'report', { keeps: 'uptime' }],
      ['report > log 2>&1', 'report'],
    ];

    for (const line of remedies) {
      assert.equal(commandWarning(shellJob(line[0])), undefined, line[0]);
      for (const shell of SHELLS)
        assert.deepEqual(
          await judge(standIns, shell, line),
          { succeedsWithWork: true, isRightIfIdle: true, isRightIfFailed: true, cleansUp: true },
          `${shell}: ${line[0]}`,
        );
    }
  },
);

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { configWithLimits } from '../../../src/jobs/executor-kinds/job-limits.ts';
import { fullJob, type Job } from '../../../src/jobs/job.ts';
import { optionsForOwnCommand, shellDefaults } from '../../../src/jobs/options/shell-defaults.ts';
import { pipefailRefusal } from '../../../src/jobs/shell-refusals.ts';

const jobOf = (command: string, fields: Partial<Job> = {}, options: Readonly<Record<string, string>> = {}): Job =>
  fullJob({ name: 'a', executor: 'shell', executorConfig: { command, shell: 'true', ...options }, ...fields });

test('a new command gets pipefail for a pipeline, and errexit for several commands without a #! line', () => {
  for (const [command, expected] of [
    ['dump --all \\\n  --fast\n', {}],
    ['a && b || c', {}],
    ['dump | gzip', { pipefail: true }],
    ['cd app\nmake', { errexit: true }],
    ['dump | gzip; echo done', { pipefail: true, errexit: true }],
    ['#!/bin/sh\ndump | gzip\necho done', { pipefail: true }],
    ['#!/usr/bin/env python3\nprint(1 | 2)', {}],
  ] as const)
    assert.deepEqual(shellDefaults(command, 'true'), expected, command);
  assert.deepEqual(shellDefaults('echo "a; b | c"', 'false'), {});
  assert.deepEqual(shellDefaults(7, 'true'), {});
});

test('errexit reaches a node of any version as set -e, on the first line of the command', () => {
  const commandOf = (job: Job): unknown => configWithLimits(job)['command'];

  assert.equal(commandOf(jobOf('a\nb', { errexit: true })), 'set -e; a\nb');
  assert.equal(commandOf(jobOf('a\nb', {}, { errexit: 'true' })), 'set -e; a\nb');
  assert.equal(commandOf(jobOf('a\nb')), 'a\nb');
  assert.equal(commandOf(jobOf('a\nb', { errexit: true }, { errexit: 'false' })), 'a\nb');
  assert.equal(commandOf(jobOf('#!/bin/sh\na\nb', { errexit: true })), '#!/bin/sh\na\nb');
  assert.equal(commandOf(jobOf('a ";" b', { errexit: true }, { shell: 'false' })), 'a ";" b');
});

test("a run's own command gets both options, unless the job has turned them off", () => {
  const strict = { pipefail: 'true', allow_sigpipe: 'true', errexit: 'true' };

  assert.deepEqual(optionsForOwnCommand(jobOf('date'), 'a | b; c'), strict);
  assert.deepEqual(optionsForOwnCommand(jobOf('x | y; z', { pipefail: true, errexit: true }), 'a | b; c'), strict);
  assert.deepEqual(optionsForOwnCommand(jobOf('x | y; z'), 'a | b; c'), {});
  assert.deepEqual(optionsForOwnCommand(jobOf('date', {}, { pipefail: 'false', errexit: 'false' }), 'a | b; c'), {});
  assert.deepEqual(optionsForOwnCommand(jobOf('date'), 'uptime'), {});
});

test('a command must set pipefail if a pipeline chooses a branch', async () => {
  for (const command of [
    'if ps ax | grep -q nginx; then reload; fi',
    'until status | jq -e .ready; do sleep 1; done',
    '! status | grep dead',
    'systemctl status app | grep dead && restart',
    'cd app && { status | grep -q up; } || restart',
    'status | grep -q up || exit 0',
    'status | grep dead\nif [ $? = 0 ]; then restart; fi',
    'is_up() { status | grep -q up; }; is_up || restart',
    'if lines=$(status | grep dead); then restart; fi',
    'for app in a b; do status $app | grep -q up || restart $app; done',
    'dump | gzip; if',
  ])
    assert.equal((await pipefailRefusal(command, 'true'))?.field, 'pipefail', command);
  assert.match(String((await pipefailRefusal('date\n! a | b', 'true'))?.message), /line 2 is a condition/);
});

test('a pipeline that chooses no branch needs no decision', async () => {
  for (const command of [
    'dump | gzip > new && mv new old',
    'dump | gzip > new || alert',
    'if [ -d app ]; then dump | gzip > new; fi',
    'if [ "$(ls | wc -l)" = 0 ]; then fetch; fi',
    'if echo "$text" | grep -q word; then alert; fi',
    'if grep -qE "a|b" log; then alert; fi',
    'report | grep DENIED || true',
    'report | grep -q complete || exit 1',
    'case $day in 6|7) rest ;; esac',
    'set +o pipefail; if ps ax | grep -q nginx; then reload; fi',
    '#!/usr/bin/env python3\nif a | b: pass',
  ])
    assert.equal(await pipefailRefusal(command, 'true'), undefined, command);
});

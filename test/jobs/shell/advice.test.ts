import assert from 'node:assert/strict';
import type { Job } from '../../../src/jobs/job.ts';
import { commandWarning } from '../../../src/jobs/shell/advice.ts';
import { test } from '../../helpers/slow.ts';
import { shellJob } from './stand-ins.ts';

function advise(command: string, options: Record<string, string> = {}): string | undefined {
  const job = shellJob(command);
  return commandWarning({ ...job, executorConfig: { ...job.executorConfig, ...options } });
}

test('a failure that a strict shell catches gets no warning, and neither does a job that turns it off', () => {
  for (const command of ['pg_dump db | gzip > dump.gz', 'cd app; make\necho done', 'for d in a b; do dump $d; done']) {
    assert.equal(advise(command), undefined, command);
    assert.equal(advise(command, { pipefail: 'false', errexit: 'false' }), undefined, command);
  }
});

test('a failure that set -e ignores gets a warning', () => {
  assert.match(advise('dump > f && gzip f; echo done') ?? '', /^the script continues if "dump" fails before &&/);
  assert.match(advise('cd app && make\necho done') ?? '', /^the script continues if "cd" fails before &&/);
  assert.match(advise('dump || echo failed | mail root') ?? '', /^the command after \|\| hides the failure of "dump"/);
  assert.match(advise('dump & wait') ?? '', /^wait hides the failure of "dump"/);
  assert.match(advise('dump &> log') ?? '', /^where \/bin\/sh is dash/);
  for (const command of [
    'test -f a && b; c',
    'a; b && c',
    'a && b; exit $?',
    'a && exit; b',
    'id=$(cat f || echo 0); b',
  ])
    assert.equal(advise(command), undefined, command);
});

test("a shell that the job's fields do not reach gets a warning, unless it sets its own options", () => {
  for (const command of ['#!/bin/bash\ndump\nupload', 'sh -c "dump; upload"', "ssh host 'dump; upload'"])
    assert.match(advise(command) ?? '', /^a later command hides the failure of "dump"/, command);
  assert.match(advise('su db -c "dump | gzip"') ?? '', /^a pipeline in an inner shell hides the failure of "dump"/);
  for (const command of [
    '#!/bin/bash -e\ndump | gzip\nupload',
    '#!/bin/sh\nset +e\ndump\nupload',
    'sh -c "set -e; dump; upload"',
    'bash -o pipefail -c "dump | gzip"',
  ])
    assert.equal(advise(command), undefined, command);
});

test('a script that errexit stops before it reads a status gets a warning', () => {
  const command = 'dump; if [ $? != 0 ]; then alert; fi';

  assert.match(advise(command) ?? '', /^a failure ends the script before it reads \$\?/);
  assert.equal(advise(command, { errexit: 'false' }), undefined);
});

test('a grep that fails the run without a match gets a warning', () => {
  for (const command of ['grep a log | sort', 'n=$(report | grep -c a); echo $n', 'grep a log > hits; upload'])
    assert.match(advise(command) ?? '', /^grep fails the run if nothing matches/, command);
  assert.equal(advise('{ grep a log || [ $? = 1 ]; } | sort'), undefined);
  assert.equal(advise('grep a log | sort', { pipefail: 'false' }), undefined);
});

test('correct commands get no warning', () => {
  const commands = [
    ...['a || b', `echo 'a | b' "c | d" e \\| f`, 'echo done | mail -s x root', 'a # b | c', 'a >| file'],
    ...['set -o pipefail; a | b', 'set -euo pipefail\na | b', 'case $x in a|b) c;; esac', 'a || true', 'set +e; a; b'],
    ...['cat <<EOF | mail root\na | b\nEOF\n', "cat <<'END'\n| a | b |\nEND\ntrue", 'cd || cd /\na', 'a && b || c'],
    ...[
      `echo 'a & b' "c & d" \\& e # f &`,
      'server > log 2>&1 & echo started',
      '(a; b) >> log 2>&1 &',
      'echo $((6 & 3))',
    ],
    ...['. ~/.profile; a', 'a; exit 0', 'curl health | grep OK', 'test -f a && b || exit 1', 'grep a log || exit 1'],
    ...['a & wait $!', '#!/bin/bash\na &> b', 'dump > f && test -s f && upload', 'flock f psql -c "a; b | c"'],
    ...['#!/usr/bin/env python3\na | b; (', 'set -o pipefail; { yes || [ $? = 141 ]; } | a && b'],
  ];

  assert.deepEqual(
    commands.filter((command) => advise(command)),
    [],
  );
});

test('a background command that outlives its run gets a warning, unless the job sets `background`', () => {
  for (const [command, program] of [
    ['cloud-proxy & ./migrate', 'cloud-proxy'],
    ['for host in a b; do backup $host & done', 'backup'],
    ['(cd /srv; ./server) & echo started', 'server'],
    ['curl -f http://host/?a=1&b=2', 'curl'],
    ['wait; tail -f x &', 'tail'],
  ] as const) {
    assert.match(advise(command) ?? '', new RegExp(`^the run ends without waiting for "${program}"`));
    assert.equal(advise(command, { shell: 'false' }), undefined);
    for (const background of ['end', 'wait'] as const)
      assert.equal(commandWarning({ ...shellJob(command), background }), undefined);
  }
});

test('a warning contains no password', () => {
  for (const command of [`mysqldump -p'hunter2' && a; b`, 'PGPASSWORD=hunter2 a &', `su -c "a --token 'hunter2' | b"`])
    assert.doesNotMatch(advise(command) ?? 'hunter2', /hunter2/);
});

test('a listed success code removes the warning about that code only', () => {
  assert.equal(advise('grep a log | sort', { success_exit_codes: '1' }), undefined);
  assert.match(advise('grep a log | sort', { success_exit_codes: '24' }) ?? '', /nothing matches/);
});

test('a malformed, huge or deeply nested command is reported as not checked', { slow: true }, () => {
  const nested = (open: string, close: string): string => `${open.repeat(1_500)}a${close.repeat(1_500)}`;

  for (const command of [
    'a "b',
    'if a; then',
    `sh -c 'a "b'`,
    'a;'.repeat(60_000),
    nested('( ', ' )'),
    nested('x=$(', ')'),
  ])
    assert.match(advise(command) ?? '', /was not checked/, command.slice(0, 20));
});

test('a listed success code that would skip later commands gets a warning', () => {
  const warningFor = (command: string): string => advise(command, { success_exit_codes: '24' }) ?? '';

  for (const command of ['rsync a b && c', 'rsync a b; c', "sh -c 'rsync a b && c'"])
    assert.match(warningFor(command), /^if "rsync" exits with a code in success_exit_codes/, command);
  for (const command of ['cd a && rsync a b', 'a || exit 1; rsync a b', '{ rsync a b || [ $? = 24 ]; } && c'])
    assert.equal(warningFor(command), '', command);
});

test('a success code that several programs use gets a warning', () => {
  for (const command of ['dump | grep a', 'tar c a | gzip > f', 'cd a && tar cf f .', 'cd a || exit; tar cf f .'])
    assert.match(advise(command, { success_exit_codes: '1' }) ?? '', /^success_exit_codes accepts 1 from/, command);
  assert.equal(advise('rsync a b | tee log', { success_exit_codes: '24' }), undefined);
  assert.equal(advise('{ tar c a || [ $? = 1 ]; } | gzip > f'), undefined);
});

test("an argument's command substitution is not checked, as documented", () => {
  assert.equal(advise('upload "$(dump)"'), undefined);
});

test('curl without -f gets a warning, unless its output is tested', () => {
  const isWarned = (command: string): boolean => /add --fail/.test(advise(command) ?? '');
  const warned = [
    'curl -s url',
    '/usr/bin/curl -o f url',
    'curl url | gzip > f',
    'curl url || exit 1',
    'sh -c "curl url"',
  ];
  const others = [
    ...['curl -sSf url', 'curl --fail-with-body url', 'curl url | grep -q OK', 'curl url || true', 'curl $OPTS url'],
    ...['c=$(curl -w "%{http_code}" url); [ $c = 200 ]', 'curl -o f url && grep -q OK f', 'curl -T f ftp://host'],
  ];

  assert.deepEqual([...warned, ...others].filter(isWarned), warned);
  assert.match(advise('curl url', { shell: 'false' }) ?? '', /add --fail/);
});

test('a script that relies on its location, or whose #! line is not obeyed, gets a warning', () => {
  for (const command of ['cd "$(dirname "$0")" && a', `cd \${0%/*}`, '#!/usr/bin/python3\nopen(Path(__file__).parent)'])
    assert.match(advise(command) ?? '', /its own location/, command);
  for (const command of ['\n#!/bin/bash\na', '# Backup\n#!/bin/sh -e\na', "sh -c '#!/bin/bash\na'", '#!/opt/bash\na'])
    assert.match(advise(command) ?? '', /#! line/, command);
  for (const command of [
    'echo $(basename $0)',
    "awk '{print $0}' f",
    "bash -c '#!/bin/bash\na'",
    'cat >f <<E\n#!/bin/bash\nE',
  ])
    assert.equal(advise(command), undefined, command);
});

test('the shell scripts of containers and Kubernetes Jobs get warnings', () => {
  const pod = { initContainers: [{ command: ['sh', '-c'], args: ['dump\nprune'] }], containers: [{ image: 'a' }] };
  const adviceFor = (executor: string, executorConfig: Job['executorConfig']) =>
    commandWarning({ ...shellJob(''), executor, executorConfig });

  for (const advice of [
    adviceFor('container', { command: 'sh -c "dump; prune"' }),
    adviceFor('container', { entrypoint: '/bin/sh -c', command: '["dump | gzip"]' }),
    adviceFor('kubernetes', { manifest: JSON.stringify({ spec: { template: { spec: pod } } }) }),
    adviceFor('kubernetes', {
      manifest: `spec:\n jobTemplate:\n  spec:\n   template:\n    spec: ${JSON.stringify(pod)}`,
    }),
  ])
    assert.match(advice ?? '', /hides the failure of "dump"/);
  assert.equal(adviceFor('container', { command: 'sh -ec "dump; prune"' }), undefined);
  assert.equal(adviceFor('kubernetes', { manifest: 'sh: [' }), undefined);
});

test("the $0 that an inner shell gets as an argument is not the script's location", () => {
  for (const [command, isWarned] of [
    [`xargs -n1 sh -c 'mkdir -p "$(dirname "$0")"' <list`, false],
    [`find . -exec bash -ec '\ndirname $0\n' {} \\;`, false],
    [`sh -c 'cd $(dirname $0)' 2>log`, true],
    [`xargs sh -c 'echo $0' <$(dirname $0)/list`, true],
  ] as const)
    assert.equal(/its own location/.test(advise(command) ?? ''), isWarned, command);
});

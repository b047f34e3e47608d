import assert from 'node:assert/strict';
import type { Job } from '../../../src/jobs/job.ts';
import { adviseOnCommand } from '../../../src/jobs/shell/advice.ts';
import { test } from '../../helpers/slow.ts';
import { shellJob } from './stand-ins.ts';

function advise(command: string, options: Record<string, string> = {}, defaults: Job['defaults'] = 2027) {
  const job = shellJob(command, defaults);
  return adviseOnCommand({ ...job, executorConfig: { ...job.executorConfig, ...options } });
}

test('without pipefail, the warning names the producer whose failure is lost', () => {
  for (const [command, producer] of [
    ['pg_dump db | gzip > dump.gz', 'pg_dump'],
    ['cd /tmp && tar c . |gzip >x', 'tar'],
    ['X=$(curl -s host | jq .a)', 'curl'],
    ['a |& b', 'a'],
    ['case $x in a|b) c | d;; esac', 'c'],
  ] as const)
    assert.match(
      advise(command, {}, 2026)?.warning ?? '',
      new RegExp(`^pipefail is off: .*"${producer}".*set pipefail to true`),
    );
  assert.equal(advise('a | b', { pipefail: 'true' }, 2026), undefined);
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
    commands.filter((command) => advise(command, {}, 2026)),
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
    assert.match(advise(command)?.warning ?? '', new RegExp(`^the run ends without waiting for "${program}"`));
    assert.equal(advise(command, { shell: 'false' }), undefined);
    for (const background of ['end', 'wait'] as const)
      assert.equal(adviseOnCommand({ ...shellJob(command), background }), undefined);
  }
});

test('a correction keeps the meaning of the rest of the command, or is withheld', () => {
  for (const [command, suggested] of [
    ['a &>> log', 'a >> log 2>&1'],
    ['(set -e; a; b); c', '(set -e; a || exit; b) || exit; c'],
    ['set -e; a && b; c', 'set -e; a && b || exit; c'],
    ['. ./env; a', '. ./env || exit; a'],
    ['#!/bin/sh -u\na | b', '#!/usr/bin/env bash\nset -u -o pipefail\na | b'],
    ['a | b; tail -f log | head', undefined],
    ['ps ax | grep -q a || a | b', undefined],
    ['grep -v old f > new && mv new f', undefined],
    ['dump; [ -d b ] && find /b/on-site -delete', 'dump || exit; if [ -d b ]; then find /b/on-site -delete; fi'],
    ['dump; rm -r /b/blocks', 'set -e; dump; rm -r /b/blocks'],
    ['for d in a b; do dump $d; rm $d.old; cat log; done', undefined],
    ['./shutdown.sh; ./go', `./shutdown.sh || failed=$?; ./go && (exit \${failed:-0})`],
    [
      'a; b; rm key.tmp',
      `a || failed=$?; if [ -z "\${failed-}" ]; then b; fi || failed=$?; rm key.tmp && (exit \${failed:-0})`,
    ],
    ['app stop; a; exec app start', undefined],
  ] as const) {
    const advice = advise(command, {}, 2026);
    assert.deepEqual([advice !== undefined, advice?.suggested], [true, suggested], command);
  }
  assert.equal(advise('sh -c "a $X | b"', { shell: 'false' }, 2026)?.suggested, "bash -o pipefail -c 'a $X | b'");
});

test('a warning contains no password, and no correction keeps one from being masked', () => {
  assert.match(advise('mysqldump -phunter2 | gzip; b')?.warning ?? '', /\nset -e; mysqldump -p\*\*\* \| gzip; b\n$/);
  for (const command of [
    `mysqldump -p'hunter2' "$A" "$B" "$C" | gzip`,
    'PGPASSWORD=hunter2 a &',
    `su -c "a --token 'hunter2' | b"`,
  ])
    assert.doesNotMatch(advise(command, {}, 2026)?.warning ?? 'hunter2', /hunter2/);
});

test('a listed success code removes the warning about that code only', () => {
  for (const command of ['grep a log | sort', 'test -f a && b']) {
    assert.equal(advise(command, { success_exit_codes: '1' }), undefined);
    assert.match(advise(command, { success_exit_codes: '24' })?.warning ?? '', /nothing matches/);
  }
  assert.match(advise('rsync a b; c', { success_exit_codes: '24' })?.warning ?? '', /^a later command hides [^\n]*$/);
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
    assert.match(advise(command)?.warning ?? '', /was not checked/, command.slice(0, 20));
});

test('nested shells share one size limit', { slow: true }, () => {
  const command = `sh -c 'sh -c "a ${'b'.repeat(1_000)}"'`;

  assert.equal(advise(command), undefined);
  assert.match(advise(Array(7).fill(command).join(' && '))?.warning ?? '', /was not checked/);
});

test('a listed success code that would skip later commands gets a warning', () => {
  const warningFor = (command: string): string => advise(command, { success_exit_codes: '24' })?.warning ?? '';

  for (const command of ['rsync a b && c', 'set -e; rsync a b; c', "sh -c 'rsync a b && c'"])
    assert.match(warningFor(command), /^if "rsync" exits with a code in success_exit_codes/, command);
  for (const command of ['cd a && rsync a b', 'a || exit 1; rsync a b', '{ rsync a b || [ $? = 24 ]; } && c'])
    assert.equal(warningFor(command), '', command);
});

test('a success code that several programs use gets a warning', () => {
  for (const command of ['dump | grep a', 'tar c a | gzip > f', 'cd a && tar cf f .', 'cd a || exit; tar cf f .'])
    assert.match(
      advise(command, { success_exit_codes: '1' })?.warning ?? '',
      /^success_exit_codes accepts 1 from/,
      command,
    );
  assert.equal(advise('rsync a b | tee log', { success_exit_codes: '24' }), undefined);
  assert.equal(advise('{ tar c a || [ $? = 1 ]; } | gzip > f'), undefined);
});

test('a function is checked where its status counts', () => {
  const backup = 'backup() { dump > f; upload f; }';

  assert.match(advise(`${backup}; backup`)?.warning ?? '', /^a later command hides the failure of "dump"/);
  assert.match(advise('f() { dump | gzip; }; f', {}, 2026)?.warning ?? '', /^pipefail is off: .*"dump"/);
  for (const command of [
    `set -e; ${backup}; backup`,
    `${backup}; backup || true`,
    'f() { dump || return; upload; }; f',
    'f() { dump; return; }; f',
    'log() { date; echo "$1"; }; work && log done',
    'f() { work || f; }; f',
  ])
    assert.equal(advise(command), undefined, command);
});

test("an argument's command substitution is not checked, as documented", () => {
  assert.equal(advise('upload "$(dump)"'), undefined);
});

test('a correction reaches into wrapped scripts, and never skips a restart or loses a failure', () => {
  const recalled = `&& (exit \${failed:-0})`;
  for (const [command, suggested] of [
    ['ssh host "a | b"', `ssh host "bash -o pipefail -c 'a | b'"`],
    ['flock f -c "a | b"', `flock f -c "bash -o pipefail -c 'a | b'"`],
    ['sh -c "a; b"', "sh -c 'set -e; a; b'"],
    ['sh -c "a"; b', 'set -e; sh -c "a"; b'],
    ['app stop; (a; b); app start', `app stop || failed=$?; (a || exit; b) || failed=$?; app start ${recalled}`],
    ['app stop; a; app start && exit 0', undefined],
    ['app stop; a; app start; test -f x && exit 0; b', undefined],
  ] as const)
    assert.equal(advise(command, {}, 2026)?.suggested, suggested, command);
});

test('with pipefail, a reader that stops early gets a warning, unless its input comes from echo', () => {
  const isWarned = (command: string): boolean => advise(command, { pipefail: 'true' }, 2026) !== undefined;

  assert.deepEqual(['a | grep -q x', 'a | head', 'echo a | head', 'printf a | head'].map(isWarned), [
    true,
    true,
    false,
    false,
  ]);
});

test('a correction exits early only if that skips no cleanup or restart', () => {
  assert.match(advise('a; umount /mnt; b')?.suggested ?? '', /^a \|\| failed=.*; umount \/mnt \|\| exit; /);
  assert.match(advise('app stop; { a; b; } && c; app start')?.suggested ?? '', /\{ a \|\| failed=/);
});

test('a default value gets no warning, and a failure that may be intended gets no correction', () => {
  assert.equal(advise('set -e; last=$(cat id || echo 0); sync $last'), undefined);
  for (const command of [
    'fetch > list || echo none > list',
    'warm-cache || echo "failed, continuing"',
    'ping -c1 laptop && rsync a laptop:; b',
    'timeout 60 record; upload',
    'cp report previous; generate > report',
    'n=$(wc -l < seen); collect >> seen',
    'list | xargs remove-all; b',
    'a; b; c; d; e; f; g; h; i; j',
  ])
    assert.deepEqual(Object.keys(advise(command) ?? {}), ['warning', 'problems'], command);
});

test('curl without -f gets a warning, unless its output is tested', () => {
  const isWarned = (command: string): boolean => /add --fail/.test(advise(command)?.warning ?? '');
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
  assert.match(advise('curl url', { shell: 'false' })?.warning ?? '', /add --fail/);
  assert.equal(advise('curl url')?.suggested, undefined);
  assert.equal(advise('dump; curl url')?.suggested, 'set -e; dump; curl url');
});

test('a script that relies on its location, or whose #! line is not obeyed, gets a warning', () => {
  for (const command of ['cd "$(dirname "$0")" && a', `cd \${0%/*}`, '#!/usr/bin/python3\nopen(Path(__file__).parent)'])
    assert.match(advise(command)?.warning ?? '', /its own location/, command);
  for (const command of ['\n#!/bin/bash\na', '# Backup\n#!/bin/sh -e\na', "sh -c '#!/bin/bash\na'", '#!/opt/bash\na'])
    assert.match(advise(command)?.warning ?? '', /#! line/, command);
  for (const command of [
    'echo $(basename $0)',
    "awk '{print $0}' f",
    "bash -c '#!/bin/bash\na'",
    'cat >f <<E\n#!/bin/bash\nE',
  ])
    assert.equal(advise(command), undefined, command);
});

test('the shell scripts of containers and Kubernetes Jobs get warnings, but no correction', () => {
  const pod = { initContainers: [{ command: ['sh', '-c'], args: ['dump\nprune'] }], containers: [{ image: 'a' }] };
  const adviceFor = (executor: string, executorConfig: Job['executorConfig']) =>
    adviseOnCommand({ ...shellJob(''), executor, executorConfig });

  for (const advice of [
    adviceFor('container', { command: 'sh -c "dump; prune"' }),
    adviceFor('container', { entrypoint: '/bin/sh -c', command: '["dump | gzip"]' }),
    adviceFor('kubernetes', { manifest: JSON.stringify({ spec: { template: { spec: pod } } }) }),
    adviceFor('kubernetes', {
      manifest: `spec:\n jobTemplate:\n  spec:\n   template:\n    spec: ${JSON.stringify(pod)}`,
    }),
  ])
    assert.deepEqual([advice?.warning.includes('"dump"'), advice?.suggested], [true, undefined]);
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
    assert.equal(/its own location/.test(advise(command)?.warning ?? ''), isWarned, command);
});

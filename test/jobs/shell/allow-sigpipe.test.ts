import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { allowingSigpipe } from '../../../src/jobs/shell/allow-sigpipe.ts';
import { NEEDS_SHELLS } from './stand-ins.ts';

function assertEndings(cases: readonly (readonly [command: string, status: number, output: string])[]): void {
  for (const [shell, ...flags] of [['bash'], ['busybox', 'sh']] as const) {
    for (const [command, ...expected] of cases) {
      const script = allowingSigpipe(`set -e; ${command}`);
      const { status, stdout } = spawnSync(shell, [...flags, '-o', 'pipefail', '-c', script], { encoding: 'utf8' });
      assert.deepEqual([status, stdout], expected, `${shell}: ${script}`);
    }
  }
}

test('a script continues after any pipeline whose reader stops early', NEEDS_SHELLS, () => {
  assertEndings([
    ['seq 999999 | cat | head -1 | cat; echo end', 0, '1\nend\n'],
    ['a=$(seq 999999 | sed 1q); b=`yes | head -1`; echo $a $b', 0, '1 y\n'],
    ['if seq 999999 | grep -q 1; then echo found; fi', 0, 'found\n'],
    ['all=$(seq 99999); echo "$all" | head -1; echo end', 0, '1\nend\n'],
    ['rows() { seq 999999; }; for n in 1 2; do rows | head -1; done', 0, '1\n1\n'],
    ['a=$( (yes | head -99999) | head -1); echo $a', 0, 'y\n'],
    ['cat <<EOF | head -1\na\nb\nEOF\necho end', 0, 'a\nend\n'],
    ['yes | true # comment\necho end', 0, 'end\n'],
    ["env bash -o pipefail -c 'yes | head -1'; echo end", 0, 'y\nend\n'],
  ]);
});

test('any other failure, also with status 141, still stops the script', NEEDS_SHELLS, () => {
  assertEndings([
    ['(exit 3) | head -1; echo end', 3, ''],
    ['{ false; echo late; } | head -1; echo end', 1, ''],
    ['rows() { false; echo late; }; rows | head -1; echo end', 1, ''],
    ['(exit 141) | cat; echo end', 141, ''],
    ['yes | head -1 | (exit 141); echo end', 141, ''],
    ['(exit 141); yes | head -1', 141, ''],
  ]);
});

test('a command without an early reader, or that cannot be parsed, is not rewritten', () => {
  for (const command of ['dump | grep a | gzip', 'head -1 list | upload', 'a; b | "head'])
    assert.equal(allowingSigpipe(command), command);
});

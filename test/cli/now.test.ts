/** `now` is accepted wherever a command takes a time that may be the present. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readTarget } from '../../src/cli/commands/backup/replay-archive.ts';
import { virtualCli } from './virtual-cli.ts';

test('every command that takes a time accepts now, in any letter case', async () => {
  const { cli, ok } = await virtualCli();
  await ok('job add nightly --schedule @daily --command true');
  const lines = [
    'job backfill nightly --from 3d --to now --dry-run',
    'job fires nightly --from 1h --to NOW',
    'job missed --until now',
    'job run nightly --at now',
    'queue enqueue mail --at Now',
    'queue failures mail --until now',
    'run list --until now',
    'run list --due-until now',
    'run count --since 1h --until now',
    'audit --until now',
    'schedule preview nightly --from now',
    'schedule preview nightly --from tomorrow',
  ];

  const refused: string[] = [];
  for (const line of lines) {
    const { code, error } = await cli(line);
    if (code !== 0) refused.push(`${line}: ${error}`);
  }

  assert.deepEqual(refused, []);
});

test('a pause until now is refused, because it would never be in effect', async () => {
  const { cli } = await virtualCli();

  const { code, error } = await cli('job pause mail --until now');

  assert.notEqual(code, 0);
  assert.match(error, /a time to come/);
});

test('--as-of now restores up to the present', (context) => {
  context.mock.method(Date, 'now', () => 1_800_000_000_000);

  assert.deepEqual(readTarget('now'), { untilMs: 1_800_000_000_000 });
});

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import { DEPRECATED_COMMANDS, DEPRECATED_FLAGS } from '../../src/cli/deprecated-names.ts';
import { commandTree } from '../helpers/command-tree.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { test } from '../helpers/slow.ts';
import { carillon } from './cli.ts';
import { virtualCli } from './virtual-cli.ts';

const COMMANDS = Object.entries(DEPRECATED_COMMANDS).map(([path, alias]) => {
  const words = path.split(' ');
  return { words, alias, deprecated: [...words.slice(0, -1), alias] };
});
const FLAGS = Object.entries(DEPRECATED_FLAGS).map(([path, [usage, replacement]]) => ({
  path,
  flag: usage.replace(/ .*/, ''),
  replacement,
}));

test('every command alias is in the table of deprecated names', async () => {
  const aliasesIn = (parent: Command, prefix: string): string[][] =>
    parent.commands.flatMap((command) => [
      ...command.aliases().map((alias) => [prefix + command.name(), alias]),
      ...aliasesIn(command, `${prefix}${command.name()} `),
    ]);

  assert.deepEqual(aliasesIn(await commandTree(), '').sort(), Object.entries(DEPRECATED_COMMANDS).sort());
});

for (const { words, alias, deprecated } of COMMANDS)
  test(`\`${deprecated.join(' ')}\` is \`${words.join(' ')}\`, but no help shows it`, { slow: true }, async () => {
    const [own, viaAlias] = [await carillon([...words, '--help']), await carillon([...deprecated, '--help'])];
    const parent = await carillon([...words.slice(0, -1), '--help']);

    assert.deepEqual(viaAlias, own);
    assert.ok(own.out.startsWith(`Usage: carillon ${words.join(' ')} `), own.out);
    assert.doesNotMatch(own.out + parent.out, new RegExp(`\\|${alias}\\b|carillon ${deprecated.join(' ')}\\b`));
  });

test('deprecated commands and flags have the effect of their replacements', { slow: true }, async () => {
  const { ok, get, enqueue } = await virtualCli({ executor: 'worker' });
  const [id] = await enqueue({});

  await ok('job create --name a --schedule @daily --command date --label team=db');
  await ok('job clone a b');
  await ok('job update b --label team=web');

  assert.equal(await get('/v1/jobs/b', 'metadata.team'), 'web');
  assert.match(await ok('job list --metadata team=db'), /^NAME.*\na .*\n$/);
  assert.equal(await ok('job show a --json'), await ok('job get a --json'));
  assert.equal(await ok(`run stop ${id}`), `run ${id}: cancelled\n`);
  assert.equal(await ok(`run stop ${id}`), `run ${id} had already finished: cancelled\n`);
});

test('the help shows the replacement of a deprecated flag, and not the flag', { slow: true }, async () => {
  for (const { path, flag, replacement } of FLAGS) {
    const { out } = await carillon([...path.split(' '), '--help']);

    assert.deepEqual([out.includes(replacement), out.includes(flag)], [true, false], `${path} ${flag}`);
  }
});

test('the changelog lists every deprecated name', () => {
  const changelog = readFileSync(join(projectRoot(), 'CHANGELOG.md'), 'utf8');
  const listed = changelog.match(/^### Deprecated\n.*?(?=^##)/gms)?.join() ?? '';

  const names = [
    ...COMMANDS.map(({ deprecated }) => deprecated.join(' ')),
    ...FLAGS.map(({ path, flag }) => `${path} ${flag}`),
  ];

  assert.deepEqual(
    names.filter((name) => !listed.includes(`\`${name}\``)),
    [],
  );
});

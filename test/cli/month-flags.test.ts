/** `3M` is refused by every flag that takes a duration. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Command } from 'commander';
import { registerClientCommands } from '../../src/cli/commands/client-commands.ts';
import { monthFlagError } from '../../src/cli/commands/common/month-flags.ts';
import { JOB_FIELDS } from '../../src/jobs/job-fields.ts';
import { serve } from './cli.ts';

function commandsIn(command: Command): readonly Command[] {
  return [command, ...command.commands.flatMap(commandsIn)];
}

test('every flag with a duration in its help refuses 3M, unless the server checks it as a job field', async () => {
  const program = new Command('carillon');
  await registerClientCommands(program);
  const jobFlags = Object.values(JOB_FIELDS).map(({ json }) => json.replaceAll('_', '-'));
  const [refused, silent] = [new Set<string>(), new Set<string>()];

  for (const command of commandsIn(program))
    for (const option of command.options) {
      const help = `${option.flags} ${option.description} ${option.defaultValue}`;
      if (!option.required || !/\b\d+[smhd]\b|<duration/.test(help)) continue;
      command.setOptionValue(option.attributeName(), '3M');
      if (monthFlagError(command)?.message.startsWith(`${option.long} 3M has a capital M`)) refused.add(option.name());
      else if (!jobFlags.includes(option.name())) silent.add(`${command.name()} ${option.flags}`);
      command.setOptionValue(option.attributeName(), undefined);
    }

  assert.deepEqual([...silent], []);
  for (const name of ['since', 'expires', 'as-of', 'last', 'timeout']) assert.ok(refused.has(name), name);
});

test('a command with 3M in a flag does nothing, and names both corrections', async () => {
  const { cli } = await serve();

  const added = await cli(['job', 'add', 'a', '--schedule', '@daily', '--command', 'date', '--keep-runs-for', '3M']);

  assert.equal(added.code, 125);
  assert.match(added.error, /--keep-runs-for 3M has a capital M.*: write 3m for minutes, or 90d for months\n$/);
  assert.match((await cli(['job', 'get', 'a'])).error, /there is no job/);
});

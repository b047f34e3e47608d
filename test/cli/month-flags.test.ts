/** `3M` is three minutes in every flag that takes a duration. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Command } from 'commander';
import { registerClientCommands } from '../../src/cli/commands/client-commands.ts';
import { warnAboutMonthFlags } from '../../src/cli/commands/common/server-warnings.ts';
import { JOB_FIELDS } from '../../src/jobs/job-fields.ts';
import { serve } from './cli.ts';

function commandsIn(command: Command): readonly Command[] {
  return [command, ...command.commands.flatMap(commandsIn)];
}

test('every flag with a duration in its help warns about 3M, unless the server checks it as a job field', async () => {
  const program = new Command('carillon');
  await registerClientCommands(program);
  const jobFlags = Object.values(JOB_FIELDS).map(({ json }) => json.replaceAll('_', '-'));
  const [warned, silent] = [new Set<string>(), new Set<string>()];

  for (const command of commandsIn(program))
    for (const option of command.options) {
      const help = `${option.flags} ${option.description} ${option.defaultValue}`;
      if (!option.required || !/\b\d+[smhd]\b|<duration/.test(help)) continue;
      const warnings: string[] = [];
      command.setOptionValue(option.attributeName(), '3M');
      warnAboutMonthFlags(command, (text) => warnings.push(text));
      if (warnings.some((text) => text.startsWith(`3M in ${option.long} means 3 minutes`))) warned.add(option.name());
      else if (!jobFlags.includes(option.name())) silent.add(`${command.name()} ${option.flags}`);
    }

  assert.deepEqual([...silent], []);
  for (const name of ['since', 'expires', 'as-of', 'last', 'timeout']) assert.ok(warned.has(name), name);
});

test('a flag that the server also warns about is reported once', async () => {
  const { cli } = await serve();

  const job = ['job', 'add', 'a', '--schedule', '@every 6M', '--command', 'date', '--keep-runs-for', '3M'];
  const [added, listed] = [await cli(job), await cli(['job', 'fires', 'a', '--from', '3M'])];

  assert.deepEqual(added.error.match(/\dM in \S+/g), ['3M in --keep-runs-for', '6M in schedule']);
  assert.deepEqual(listed.error.match(/\dM in \S+/g), ['3M in --from']);
});

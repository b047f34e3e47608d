/** Parses the `carillon` command line and runs the requested command. */
import { Command } from 'commander';
import { execUnderInit } from '../startup/pid-one.ts';
import { execWithMemorySettings } from '../startup/system-memory-settings.ts';
import { isClientCommand, registerClientCommand, registerClientCommands } from './commands/client-commands.ts';
import { CLIENT_FAILED, exitOnUsageError } from './exit-codes.ts';
import { arrangeHelp } from './help/arrange-help.ts';
import { unknownTopicError } from './help/unknown-topic.ts';

const NODE_COMMANDS: readonly string[] = ['dev', 'server', 'agent'];

export async function runCommand(version: string): Promise<void> {
  const [, , word = '', next] = process.argv;
  const isNode = NODE_COMMANDS.includes(word);
  if (isNode) {
    execUnderInit();
    execWithMemorySettings();
    (await import('../startup/phases.ts')).phases.starting('its code to load');
    (await import('../base/dns/system-resolver.ts')).queueLookups();
  }
  const program = new Command('carillon')
    .description('A highly available job scheduler and queue.')
    .version(version)
    .addHelpText('afterAll', unknownTopicError)
    .exitOverride(exitOnUsageError)
    .addHelpText(
      'after',
      `
Examples:
  carillon dev --demo
  carillon job add report --schedule '0 3 * * *' --command ./report.sh

Client commands print an error and exit with status 125 if the request fails.`,
    );
  // To start quickly, load only the requested command. Help needs all of them.
  if (isClientCommand(word)) await registerClientCommand(program, word, next);
  else {
    const { agentCommand, devCommand, serverCommand } = await import('../startup/node-commands.ts');
    program.addCommand(devCommand(version)).addCommand(serverCommand(version)).addCommand(agentCommand(version));
    if (!isNode) await registerClientCommands(program);
  }
  if (!isNode)
    program.hook('preAction', async (_program: Command, command: Command): Promise<void> => {
      const { createReporter, failOnIncompleteOutput } = await import('./commands/common/session.ts');
      const { monthFlagError } = await import('./commands/common/month-flags.ts');
      failOnIncompleteOutput(command.opts());
      const error = monthFlagError(command);
      if (error === undefined) return;
      createReporter(command.opts()['json'] === true).fail(error);
      process.exit(CLIENT_FAILED);
    });
  arrangeHelp(program, process.argv.includes('-h'));
  await program.parseAsync();
}

/** Appends a hint to every usage error: the available subcommands or the command's syntax, and where to find help. */
import type { Command } from 'commander';

export function adviseOnMistakes(command: Command, path = command.name()): void {
  const commands = command
    .createHelp()
    .visibleCommands(command)
    .filter((one) => one.name() !== 'help');
  const form =
    commands.length === 0
      ? `write: ${path} ${command.usage()}`
      : `there are: ${commands.map((one) => one.name()).join(', ')}`;
  command.showHelpAfterError(`(${form}; ${path} --help says more)`);
  for (const one of commands) adviseOnMistakes(one, `${path} ${one.name()}`);
}

/** A command group such as `carillon job`, whose subcommands are loaded on demand. */
import type { Command } from 'commander';
import { CodedError } from '../../../base/errors.ts';
import { clientGroup, fail } from './session.ts';

/** Loaders by subcommand name, in help order. Aliases and subcommands defined in one file share a loader. */
export type CommandLoaders = Readonly<Record<string, () => Promise<(group: Command) => void>>>;

interface Group {
  readonly name: string;
  readonly description: string;
  readonly loaders: CommandLoaders;
  readonly suggestions: Readonly<Record<string, string>>;
}

/** Loads only the `typed` subcommand, or all of them if it is unknown, so that help and errors can list them. */
export async function commandGroup({ name, description, loaders, suggestions }: Group, typed = ''): Promise<Command> {
  const group = clientGroup(name, description);
  const isKnown = Object.hasOwn(loaders, typed);
  const wanted = Object.entries(loaders).filter(([word]) => !isKnown || word === typed);
  for (const add of new Set(await Promise.all(wanted.map(([, load]) => load())))) add(group);
  if (!isKnown) addSuggestions(group, suggestions);
  return group;
}

export function addSuggestions(group: Command, suggestions: Readonly<Record<string, string>>): void {
  for (const [word, advice] of Object.entries(suggestions)) {
    const error = (): CodedError =>
      new CodedError('invalid', `there is no command '${group.name()} ${word}': ${advice}`);
    const command = group
      .command(word, { hidden: true })
      .helpOption(false)
      .allowUnknownOption()
      .allowExcessArguments()
      .action(() => fail(error()));
    // `help WORD` would otherwise print a usage line for it.
    command.helpInformation = (): string => `${error().message}\n`;
  }
}

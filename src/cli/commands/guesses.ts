/** Adds hidden commands for commonly guessed names. Each fails with a pointer to the real command. */
import type { Command } from 'commander';
import { CodedError } from '../../base/errors.ts';
import { fail } from './client-command.ts';

export function addGuesses(group: Command, meant: Readonly<Record<string, string>>): void {
  for (const [word, advice] of Object.entries(meant)) {
    group
      .command(word, { hidden: true })
      .helpOption(false)
      .allowUnknownOption()
      .allowExcessArguments()
      .action(() => fail(new CodedError('invalid', `there is no command '${group.name()} ${word}': ${advice}`)));
  }
}

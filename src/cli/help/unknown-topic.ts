import type { AddHelpTextContext } from 'commander';
import { withNearestName } from '../../base/text/nearest-name.ts';

/** The last line for `help WORD` if there is no such command. The parser alone would only print the general help. */
export function unknownTopicError({ error, command }: AddHelpTextContext): string {
  const [word, topic] = command.args;
  if (!error || word !== 'help' || topic === undefined || topic === 'help') return '';
  const names = command
    .createHelp()
    .visibleCommands(command)
    .map((one) => one.name());
  return `\nerror: unknown command ${withNearestName(topic, names)}`;
}

/** Groups the help of a command and its subcommands by task, and adds a usage hint to their errors. */
import { type Command, Option } from 'commander';
import { EXAMPLES } from './examples.ts';
import { withAdvice } from './guesses.ts';
import { COMMAND_HEADINGS, CONNECTION_HEADINGS, OPTION_HEADINGS, underHeadings } from './headings.ts';
import { manualHelp } from './manual.ts';
import { shortHelp } from './short-help.ts';

/** With `isShort`, a request for help prints the short form. */
export function arrangeHelp(command: Command, isShort: boolean, path = command.name()): void {
  const commands = command
    .createHelp()
    .visibleCommands(command)
    .filter((one) => one.name() !== 'help');
  const form =
    commands.length === 0
      ? `usage: ${path} ${command.usage()}`
      : `commands: ${commands.map((one) => one.name()).join(', ')}`;
  command.showHelpAfterError(`(${form}; see ${path} --help)`);
  const flags = command.options.map(({ long }) => long);
  command.configureOutput({ outputError: (text, write) => write(withAdvice(path, flags, text)) });
  command.helpOption('-h, --help', 'show a summary (-h) or the full help');
  command.configureHelp({
    // The longest flags leave less room for descriptions than commander's default minimum for wrapping.
    minWidthToWrap: 30,
    // Commander would also show the aliases, which are all deprecated.
    subcommandTerm: (one) => one.name(),
    commandUsage: (one) => `${path} ${one.usage()}`,
    groupItems: (_all, visible) => grouped(visible, command.name(), path),
  });
  const examples = EXAMPLES[path]?.map((rest) => `  ${path} ${rest}`.trimEnd());
  if (examples !== undefined) command.addHelpText('after', `\nExamples:\n${examples.join('\n')}`);
  command.addHelpText('after', () => manualHelp(path, command.opts()));
  if (isShort) shortenHelp(command, path);
  for (const one of commands) arrangeHelp(one, isShort, `${path} ${one.name()}`);
}

function grouped<Item extends Command | Option>(items: Item[], name: string, path: string): Map<string, Item[]> {
  const kind = items[0] instanceof Option ? 'Options' : 'Commands';
  const own = kind === 'Options' ? OPTION_HEADINGS[path] : COMMAND_HEADINGS[name];
  const { listed, others } = underHeadings(items, own ?? (kind === 'Options' ? CONNECTION_HEADINGS : {}));
  return new Map(own ? [...listed, [`Other ${kind.toLowerCase()}:`, others]] : [[`${kind}:`, others], ...listed]);
}

/** Commander has one kind of help, and offers a command's added text only as output. */
function shortenHelp(command: Command, path: string): void {
  const outputFullHelp = command.outputHelp.bind(command);
  command.outputHelp = (): void => {
    const output = command.configureOutput();
    const parts: string[] = [];
    command.configureOutput({ writeOut: (text) => parts.push(text) });
    outputFullHelp();
    command.configureOutput(output);
    output.writeOut?.(shortHelp(command, path, parts.join('')));
  };
}

/** The help that `-h` prints: one screen with the common options and up to two examples. */
import type { Command, Option } from 'commander';
import { COMMAND_HEADINGS, CONNECTION_HEADINGS, underHeadings } from './headings.ts';

const OPTIONS_MAX = 6;
const EXAMPLES_MAX = 2;

/** Other commands show their first options. */
const COMMON_OPTIONS: Readonly<Record<string, readonly string[]>> = {
  'carillon dev': ['demo', 'http-addr', 'data-dir', 'tag', 'slots', 'config'],
  'carillon server': ['join', 'cluster-key-file', 'encryption', 'data-dir', 'http-addr', 'config'],
  'carillon agent': ['join', 'join-token-file', 'tag', 'slots', 'data-dir', 'config'],
  'carillon job add': ['schedule', 'command', 'http-url', 'timezone', 'tag', 'retries', 'timeout'],
  'carillon job update': ['schedule', 'command', 'retries', 'timeout', 'reset', 'all', 'dry-run'],
  'carillon job put': ['name', 'schedule', 'command', 'timezone', 'targets', 'retries', 'timeout'],
  'carillon job run': ['no-wait', 'follow', 'payload', 'input', 'delay', 'key'],
  'carillon queue create': ['command', 'retries', 'timeout', 'limit', 'max-backlog'],
  'carillon queue enqueue': ['payload', 'payload-file', 'wait', 'delay', 'priority', 'key'],
};

/** `fullHelp` is the text of `--help`, from which the examples are taken. */
export function shortHelp(command: Command, path: string, fullHelp: string): string {
  const help = command.createHelp();
  const list = (heading: string, rows: readonly Row[]): string => {
    const width = Math.max(...rows.map(([term]) => term.length));
    return section(
      heading,
      rows.map(([term, text]) => help.formatItem(term, width, text, help)),
    );
  };
  const options = commonOptions(command, path).map(({ flags, description }): Row => [flags, summaryOf(description)]);
  const sections = [
    `Usage: ${path} ${command.usage()}`,
    help.boxWrap(command.description(), 80),
    list('Commands:', commandRows(command)),
    list('Common options:', options),
    section('Examples:', examplesIn(fullHelp).slice(0, EXAMPLES_MAX)),
    `Full help: ${path} --help`,
  ];
  return `${sections.filter(Boolean).join('\n\n')}\n`;
}

type Row = readonly [term: string, text: string];

function section(heading: string, lines: readonly string[]): string {
  return lines.length === 0 ? '' : [heading, ...lines].join('\n');
}

function commandRows(parent: Command): readonly Row[] {
  const commands = parent
    .createHelp()
    .visibleCommands(parent)
    .filter((command) => command.name() !== 'help');
  const { listed, others } = underHeadings(commands, COMMAND_HEADINGS[parent.name()] ?? {});
  return [
    ...listed.map(([heading, group]): Row => [heading, group.map((command) => command.name()).join(', ')]),
    ...others.map((command): Row => [command.name(), summaryOf(command.description())]),
  ];
}

function commonOptions({ options }: Command, path: string): readonly Option[] {
  const chosen = COMMON_OPTIONS[path]?.flatMap((name) => options.filter((option) => option.name() === name));
  const visible = options.filter(({ hidden }) => !hidden);
  return chosen ?? underHeadings(visible, CONNECTION_HEADINGS).others.slice(0, OPTIONS_MAX);
}

/** The first clause, without remarks in parentheses. */
function summaryOf(description: string): string {
  return description.replace(/ \([^()]*\)/g, '').replace(/[.;] .*/s, '');
}

/** An example is an indented line with its continuation lines. */
function examplesIn(fullHelp: string): readonly string[] {
  const [, block = ''] = /^Examples?:\n((?: .*\n)+)/m.exec(fullHelp) ?? [];
  return block.match(/^ {2}\S.*(?:\n {3}.*)*/gm) ?? [];
}

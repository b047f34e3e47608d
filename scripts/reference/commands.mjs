// Generates commands.md from the command tree.
import { Command } from 'commander';
import { load } from './load.mjs';
import { code, listOf, page, sentence, table } from './markdown.mjs';
import { linkedRows, sharedTables, sharedTableTexts } from './shared-tables.mjs';

const { registerClientCommands } = await load('cli/commands/client-commands');
const { agentCommand, devCommand, serverCommand } = await load('startup/node-commands');
const { DOCUMENT_FIELDS } = await load('jobs/job-fields');
const program = new Command('carillon');
await registerClientCommands(program);

const HEAD = ['Option', 'Meaning'];

const SHARED = [
  {
    title: 'HTTP job options',
    usedBy: ['job add', 'job update'],
    only: ['--http-url', '--method', '--header', '--body', '--expect-code', '--expect-body'],
  },
  {
    title: 'Shell job options',
    usedBy: ['job add', 'job update'],
    only: ['--success-exit-codes', '--no-retry-exit-codes'],
  },
  { title: 'Job options', usedBy: ['job add', 'job update', 'job put', 'queue create', 'queue schedule'] },
  { title: 'Enqueue options', usedBy: ['job run', 'queue enqueue', 'queue schedule', 'run retry'] },
  {
    title: 'Run filters',
    usedBy: ['run list', 'run count', 'run search', 'run now', 'run retry', 'run cancel', 'run discard', 'run delete'],
  },
  { title: 'Bulk action options', usedBy: ['run now', 'run cancel', 'run retry', 'run discard', 'run delete'] },
  { title: 'Failure filters', usedBy: ['queue failures', 'queue retry', 'queue discard'] },
  { title: 'Missed time options', usedBy: ['job missed', 'job backfill'] },
  { title: 'Acknowledgement options', usedBy: ['job acknowledge', 'queue acknowledge'] },
  {
    title: 'Workflow step options',
    usedBy: ['workflow approve', 'workflow reject', 'workflow mark', 'workflow retry'],
  },
  { title: 'Job file options', usedBy: ['plan', 'apply', 'rehearse'] },
  { title: 'Import options', usedBy: ['import crontab', 'import dkron', 'import kubernetes'] },
];

export function commandsPage() {
  const commands = visibleCommands(program, []);
  const clients = commands.filter(({ isClient }) => isClient);
  const common = clients[0].rows.filter(([flags]) =>
    clients.every(({ rows }) => rows.some(([other]) => other === flags)),
  );
  const isCommon = (row) => common.some(([flags, meaning]) => flags === row[0] && meaning === row[1]);
  const sections = new Map(
    commands.map(({ name, rows, isClient }) => [name, isClient ? rows.filter((row) => !isCommon(row)) : rows]),
  );
  const tables = sharedTables(SHARED, sections);
  const others = commands.filter(({ isClient, command }) => !isClient && !isGroup(command));
  return page(
    'Commands',
    'The same information is available from `carillon COMMAND --help`. Options that several commands take are listed once, under [Common client options](#common-client-options) and [Shared options](#shared-options).',
    ...[devCommand('0'), serverCommand('0'), agentCommand('0')].map(
      (command) =>
        `## carillon ${command.name()}\n\n${sentence(command.description())} Its flags are the [settings](settings.md).`,
    ),
    '## Common client options',
    `All commands below take these options, except ${listOf(others.map(({ name }) => code(name)))}.`,
    table(HEAD, common),
    ...commands.flatMap(({ name, command }) => [
      introduction(name, command),
      ...linkedRows({ name, rows: sections.get(name), tables, head: HEAD, lead: 'Takes the' }),
    ]),
    '## Shared options',
    ...tables.flatMap((shared) =>
      shared.title === 'Job options' ? jobOptions(shared) : sharedTableTexts([shared], HEAD),
    ),
  );
}

/** The help of these options is the text of job-fields.md, so the table gives only their fields. */
function jobOptions({ title, rows }) {
  const fields = new Map(DOCUMENT_FIELDS.map(({ json, option = json.replaceAll('_', '-') }) => [option, json]));
  return [
    `### ${title}`,
    'Each option sets one field of the job. [Job fields](job-fields.md) gives its meaning, allowed values and default.',
    'An option that takes `<name=value>` is repeatable, as in `--limit db-prod=1 --limit api=2`, and `<name>-` removes an entry. To turn off an option without a value, add `no-`, as in `--no-disabled`.',
    table(
      ['Option', 'Job field'],
      rows.map(([flags]) => [flags, code(fields.get(/--([\w-]+)/.exec(flags)[1]))]),
    ),
  ];
}

/** The commands that get a section, which groups do not. */
function visibleCommands(parent, path) {
  return parent.commands
    .filter(({ _hidden }) => !_hidden)
    .flatMap((command) => {
      const words = [...path, command.name()];
      const children = visibleCommands(command, words);
      if (isGroup(command)) return children;
      const rows = command.options
        .filter(({ hidden }) => !hidden)
        .map(({ flags, description }) => [code(flags), description]);
      const isClient = command.options.some(({ long }) => long === '--url');
      return [{ name: words.join(' '), command, rows, isClient }, ...children];
    });
}

function isGroup(command) {
  return command.commands.length > 0 && command.registeredArguments.length === 0;
}

function introduction(name, command) {
  const path = `carillon ${name}`;
  const operands = command.registeredArguments.map((argument) => {
    const operand = `${argument.name()}${argument.variadic ? '...' : ''}`;
    return argument.required ? `\\<${operand}\\>` : `\\[${operand}\\]`;
  });
  return `## ${[path, ...operands].join(' ')}\n\n${sentence(command.description())}`;
}

/** Reads the generated reference as a reader does, following its links, and compares it with the definitions. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Command } from 'commander';
import { API } from '../src/api/dispatch.ts';
import { fieldDescription, openApiDocument } from '../src/api/openapi.ts';
import { COMMON_QUERY, OPERATION_ENTRIES } from '../src/api/operation-table.ts';
import { DOCUMENT_FIELDS } from '../src/jobs/job-fields.ts';
import { commandTree } from './helpers/command-tree.ts';
import { projectRoot } from './helpers/project-root.ts';

/** The text below each heading. */
type Page = ReadonlyMap<string, string>;
/** The meaning of each flag or field. */
type Meanings = Record<string, string | undefined>;
type Schemas = Record<string, { readonly properties?: Record<string, { readonly description?: string }> }>;

const PROGRAM = await commandTree();
const COMMANDS = readPage('commands.md');
const OPERATIONS = readPage('operations.md');
const RESPONSES = readPage('answers.md');
const JOB_FIELDS = tableOf(section(readPage('job-fields.md'), 'Job fields'));
const JOB_TYPES = tableOf(section(readPage('job-fields.md'), 'Job fields'), 'Type');
const HIDDEN_JOB_FIELDS = DOCUMENT_FIELDS.filter(({ isHidden }) => isHidden).map(({ json }) => json);
const DOCUMENT = openApiDocument(API, COMMON_QUERY, '') as { readonly components: { readonly schemas: Schemas } };

test("each command's section leads to exactly its flags", () => {
  const common = section(COMMANDS, 'Common client options');
  const exceptions = /except .*/.exec(common)?.[0] ?? '';
  const check = (command: Command, name: string): void => {
    for (const child of subcommands(command)) check(child, `${name} ${child.name()}`);
    const options = command.options.filter(({ hidden }) => !hidden);
    if (command.commands.length > 0 && options.length === 0) return;
    const inherited = exceptions.includes(`\`${name}\``) ? {} : tableOf(common);
    assert.deepEqual(
      { [name]: { ...inherited, ...reachable(COMMANDS, section(COMMANDS, `carillon ${name}`)) } },
      { [name]: Object.fromEntries(options.map(({ long, description }) => [long, description])) },
    );
  };

  const clients = subcommands(PROGRAM).filter((command) => !['dev', 'server', 'agent'].includes(command.name()));
  assert.ok(clients.length > 10);
  for (const command of clients) check(command, command.name());
});

test("each operation's section leads to exactly its query parameters and body fields", () => {
  for (const [name, { query = {}, fields = {} }] of OPERATION_ENTRIES) {
    const [queryText = '', bodyText = ''] = section(OPERATIONS, name).split(/^(?=Body fields:)/m);
    const expected = [query, fields].map((params) =>
      Object.fromEntries(Object.entries(params).map(([field, param]) => [field, fieldDescription(param)])),
    );

    assert.deepEqual([name, reachable(OPERATIONS, queryText), reachable(OPERATIONS, bodyText)], [name, ...expected]);
  }
});

test("each operation links to its response schema, and each schema's section leads to exactly its fields", () => {
  for (const [name, { answer }] of OPERATION_ENTRIES) {
    const schema = answer.schema as { readonly title?: string; readonly items?: { readonly title?: string } };
    const title = schema.title ?? schema.items?.title;
    if (title !== undefined) assert.ok(section(OPERATIONS, name).includes(`(answers.md#${title.toLowerCase()})`), name);
  }
  for (const [name, { properties = {} }] of Object.entries(DOCUMENT.components.schemas)) {
    const hidden = name === 'Job' || name === 'JobDocument' ? HIDDEN_JOB_FIELDS : [];
    const expected = Object.entries(properties)
      .filter(([field]) => !hidden.includes(field))
      .map(([field, { description = '' }]) => [field, description]);

    assert.deepEqual([name, reachable(RESPONSES, section(RESPONSES, name))], [name, Object.fromEntries(expected)]);
  }
});

test('the reference lists exactly the operations that are not available over both transports', () => {
  const list = /only over HTTP: (.*)/.exec(section(OPERATIONS, 'API operations'))?.[1] ?? '';

  assert.deepEqual(
    [...list.matchAll(/\[(.+?)\]/g)].map(([, name]) => name),
    API.filter(({ nats, http }) => nats === null || http.length === 0).map(({ name }) => name),
  );
});

/** Follows the links to shared tables. The section's own rows take precedence. */
function reachable(page: Page, text: string): Meanings {
  if (text.startsWith('Job options\n')) return jobOptions(text);
  const own = tableOf(text);
  if (/^\[Job fields\]\(job-fields\.md\)/m.test(text)) {
    return Object.fromEntries(Object.keys(own).map((name) => [name, JOB_FIELDS[name]]));
  }
  const links = /^(?:Takes the|Has the fields of|Body fields: the) \[.*/m.exec(text)?.[0] ?? '';
  const linked: Meanings = {};
  for (const [, title = '', mode, list = ''] of links.matchAll(/\[([\w ]+)\]\(#.+?\)(?: \((only|except) (.+?)\))?/g)) {
    const names = [...list.matchAll(/`([\w-]+)[^`]*`/g)].map(([, name]) => name);
    for (const [name, meaning] of Object.entries(reachable(page, section(page, title)))) {
      if (names.includes(name) !== (mode === 'only')) continue;
      assert.equal(linked[name] ?? meaning, meaning, `two meanings of ${name}: ${links}`);
      linked[name] = meaning;
    }
  }
  return { ...linked, ...own };
}

/** Rebuilds each option's help from its job field and the rules above the table. */
function jobOptions(text: string): Meanings {
  const rows = [...text.matchAll(/^\| `(--[\w-]+) ?(.*)` \| `(\w+)` \|$/gm)];
  return Object.fromEntries(
    rows.map(([, flag = '', value, field = '']) => {
      const help = `${value === '<word>' ? `${JOB_TYPES[field]}: ` : ''}${JOB_FIELDS[field]}`
        .replace(/`|\[(.+?)\]\(.+?\)/g, '$1')
        .replace(/\{"(.+)": (.+)\}/, '$1=$2');
      if (value === '') return [flag, `${help} (--no-${flag.slice(2)} turns it off)`];
      return [flag, value === '<name=value>' ? `${help} (repeatable; <name>- removes an entry)` : help];
    }),
  );
}

function tableOf(text: string, column = 'Meaning'): Meanings {
  const table = /^\| (?:Field|Option) \|.*(?:\n\|.*)+/m.exec(text)?.[0] ?? '';
  const [head = [], , ...rows] = table
    .split('\n')
    .map((line) => line.split(/(?<!\\)\|/).map((cell) => cell.trim().replaceAll('\\|', '|')));
  return Object.fromEntries(
    rows.map((cells) => [/^`(?:-\w, )?([^ `[]+)/.exec(cells[1] ?? '')?.[1], cells[head.indexOf(column)]]),
  );
}

function subcommands(parent: Command): Command[] {
  return parent
    .createHelp()
    .visibleCommands(parent)
    .filter((command) => parent.commands.includes(command));
}

function section(page: Page, heading: string): string {
  return page.get(heading) ?? assert.fail(`there is no section ${heading}`);
}

/** Headings are stored without the operands of a command. */
function readPage(file: string): Page {
  const sections = readFileSync(join(projectRoot(), 'docs/reference', file), 'utf8').split(/^#+ /m);
  return new Map(sections.map((text) => [text.split(/ \\|\n/, 1)[0] ?? '', text]));
}

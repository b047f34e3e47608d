import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Command } from 'commander';
import { arrangeHelp } from '../../../src/cli/help/arrange-help.ts';
import { EXAMPLES } from '../../../src/cli/help/examples.ts';
import { commandTree } from '../../helpers/command-tree.ts';
import { projectRoot } from '../../helpers/project-root.ts';

const SCREEN_LINES = 30;

test('the short help of every command fits on a screen', async () => {
  const pages = await helpPages(true);

  assert.ok(pages.length > 100);
  assert.deepEqual(
    pages.filter(({ text }) => text.trimEnd().split('\n').length > SCREEN_LINES).map(({ text }) => text),
    [],
  );
});

test('the short help of `job put` has the common options and two examples', async () => {
  const { text = '' } = (await helpPages(true)).find(({ path }) => path === 'carillon job put') ?? {};

  assert.match(text, /--name .*--schedule .*--command .*Examples:\n( {2}carillon job put [^\n]+\n){2}\nFull help/s);
  assert.doesNotMatch(text, /--clock-change|--ca-pin/);
});

test('the short help of every command group and node command has two examples', async () => {
  const pages = (await helpPages(true)).filter(({ path }) => path !== 'carillon');

  for (const { command, path, text } of pages)
    if (command.commands.length > 0 || /^carillon (dev|server|agent)$/.test(path))
      assert.match(text, /\nExamples:\n( {2}.+\n){2}\nFull help/, path);
});

test('the full help lists every option and subcommand once', async () => {
  for (const { command, path, text } of await helpPages(false)) {
    const terms = text.match(/(?<=^ {2}(?:-\w, )?)[\w-]+/gm) ?? [];
    const options = command.options.filter(({ hidden }) => !hidden).map(({ long }) => long);

    for (const name of [...options, ...subcommands(command).map((subcommand) => subcommand.name())])
      assert.equal(terms.filter((term) => term === name).length, 1, `${path} ${name}`);
  }
});

test('in help texts with headings, every command, setting and job field is listed under a heading', async () => {
  const ungroupedSections = (await helpPages(false)).flatMap(
    ({ text }) => text.match(/^Other \w+:\n(?: .*\n)+/gm) ?? [],
  );

  assert.deepEqual(new Set(ungroupedSections.join('').match(/(?<=^ {2})[\w-]+/gm)), new Set(['help', '-h', '--json']));
});

test('every command that a message, the help or the web UI recommends exists, with its options', async () => {
  const program = await commandTree();
  const examples = Object.entries(EXAMPLES).flatMap(([path, all]) =>
    all.map((rest) => `${path} ${rest.replace(/"\$\w+"/g, 'X')}`),
  );
  const mentions = [...sourcesIn('src'), ...sourcesIn('web'), ...examples].flatMap(commandsIn);

  const mistakes = mentions.flatMap((line) => mistakesIn(program, line).map((word) => `${line}: ${word}`));

  assert.ok(mentions.length > 300);
  // A refusal of the state machine is stored, so its text must be the same as in the previous release.
  assert.deepEqual(mistakes, ['run again: again']);
  assert.deepEqual(mistakesIn(program, 'run list --colour red'), ['--colour']);
  assert.deepEqual(mistakesIn(program, 'queue flush mail'), ['flush']);
});

async function helpPages(isShort: boolean) {
  const program = await commandTree();
  arrangeHelp(program, isShort);
  const pagesOf = (command: Command, path: string): { command: Command; path: string; text: string }[] => {
    const parts: string[] = [];
    command.configureOutput({ writeOut: (part) => parts.push(part), getOutHelpWidth: () => 80 }).outputHelp();
    const page = { command, path, text: parts.join('') };
    return [page, ...subcommands(command).flatMap((subcommand) => pagesOf(subcommand, `${path} ${subcommand.name()}`))];
  };
  return pagesOf(program, 'carillon');
}

function subcommands(command: Command): Command[] {
  return command
    .createHelp()
    .visibleCommands(command)
    .filter((subcommand) => subcommand.name() !== 'help');
}

function sourcesIn(folder: string): string[] {
  const root = join(projectRoot(), folder);
  const files = readdirSync(root, { recursive: true, encoding: 'utf8' }).filter((file) => /\.tsx?$/.test(file));
  return files.map((file) => readFileSync(join(root, file), 'utf8'));
}

/** A command ends with its string, its line or its clause. Interpolated values and quoted arguments become `X`. */
function commandsIn(source: string): string[] {
  const text = source
    .replace(/\$\{[^{}\n]*\}/g, ' X ')
    .replace(/ +X +/g, ' X ')
    .replace(/(--[\w-]+) (?:'[^'\n]*'|"[^"\n]*")/g, '$1 X');
  return text.match(/(?<=\bcarillon )[a-z].*?(?=[`'"|;()$<\\]|[,.:] | -- | {2}|\bcarillon |$)/gm) ?? [];
}

function mistakesIn(program: Command, line: string): string[] {
  const words = line.replace(/[,.:]$/, '').split(' ');
  let command = program;
  for (const word of words) {
    const found = subcommands(command).find((subcommand) => subcommand.name() === word);
    // Prose, as in "carillon is too old".
    if (found === undefined && command === program) return [];
    const needsSubcommand = command.commands.length > 0 && command.registeredArguments.length === 0;
    if (found === undefined && needsSubcommand) return /^[a-z]/.test(word) ? [word] : [];
    if (found === undefined) break;
    command = found;
  }
  const flags = words.flatMap((word) => /^--[a-z][a-z-]*/.exec(word) ?? []);
  return flags.filter((flag) => flag !== '--help' && !command.options.some(({ long }) => long === flag));
}

import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join, relative, resolve, sep } from 'node:path';
import { test } from 'node:test';
import type { Command } from 'commander';
import type { ExecutorKind } from '../src/jobs/executor-kinds/executor-kind.ts';
import { EXECUTORS } from '../src/jobs/executor-kinds/executor-kinds.ts';
import { parseSchedule } from '../src/jobs/schedule/schedule.ts';
import { commandTree } from './helpers/command-tree.ts';
import { linksOf } from './helpers/markdown.ts';
import { projectRoot } from './helpers/project-root.ts';

const ROOT = projectRoot();
const PAGES = markdownFiles();
/** Exempt from the command check, because it describes planned commands. */
const ARCHITECTURE_PAGE = 'docs/architecture.md';

test('every schedule example in the manual is valid', () => {
  const examples = tableBelow('docs/schedules.md', '## Syntax').flatMap(([, cell = '']) => codeSpansIn(cell));

  assert.ok(examples.length > 0);
  for (const example of examples) assert.equal(parseSchedule(example).type, 'schedule', example);
});

test('every JSON example in the manual is valid', () => {
  const examples = PAGES.flatMap((page) =>
    [...read(page).matchAll(/^```json\n(.*?)^```/gms)].map(([, text = '']) => ({ page, text })),
  );

  assert.ok(examples.length > 0);
  for (const { page, text } of examples) assert.doesNotThrow(() => JSON.parse(text), `${page}: ${text}`);
});

test("the overview of the client libraries quotes each language's tested program", () => {
  for (const [language, page] of Object.entries({ ts: 'typescript', python: 'python', go: 'go' })) {
    const firstBlock = (name: string): string =>
      read(`docs/clients/${name}.md`).split(`\`\`\`${language}\n`)[1]?.split('```')[0] ?? assert.fail(name);

    for (const line of firstBlock('README').split('\n')) assert.ok(firstBlock(page).includes(line), line);
  }
});

test('every dependency is listed with its reason', () => {
  const rows = tableBelow('docs/internals/common-changes.md', '## Dependencies');
  const packages = JSON.parse(read('package.json')) as Record<
    'dependencies' | 'devDependencies' | 'peerDependencies',
    object
  >;

  // Executor packages are listed in the reference instead.
  const executorPackages = Object.values<ExecutorKind>(EXECUTORS).flatMap(({ needs = [] }) => needs);
  assert.deepEqual(Object.keys(packages.peerDependencies), ['@aws-sdk/client-s3', ...executorPackages].toSorted());
  const expected = [...Object.keys(packages.dependencies), ...Object.keys(packages.devDependencies)].filter(
    (name) => !executorPackages.includes(name),
  );
  const documentedPackages = rows
    .flatMap(([cell = '']) => codeSpansIn(cell))
    .filter((name) => name !== '@nats-io/transport-node');
  assert.deepEqual(documentedPackages.toSorted(), expected.toSorted());
  for (const [cell, reason] of rows) assert.notEqual(reason, '', cell);
});

test('every CLI command and option used in the documentation exists', async () => {
  const program = await commandTree();
  const problems: string[] = [];
  let count = 0;
  for (const page of PAGES.filter((path) => path !== ARCHITECTURE_PAGE)) {
    for (const line of commandLines(read(page))) {
      count += 1;
      const error = commandLineError(program, line);
      if (error !== undefined) problems.push(`${page}: ${line}: ${error}`);
    }
  }

  assert.ok(count > 10, `only ${count} command lines were found`);
  assert.deepEqual(problems, []);
});

test("the files in the architecture's request diagram exist", () => {
  const [, diagram = ''] = /Which files they pass[^`]*(?:`[^`\n]+`[^`]*)*```\n(.*?)```/s.exec(
    readFileSync(join(ROOT, ARCHITECTURE_PAGE), 'utf8'),
  ) ?? ['', ''];
  const files = [...diagram.matchAll(/(\w+)\/([\w-]+(?: ─ [\w-]+)*)/g)].flatMap(([, folder = '', names = '']) => {
    const existingFiles = readdirSync(join(ROOT, 'src', folder), { recursive: true }).map((file) =>
      basename(String(file)),
    );
    return names
      .split(' ─ ')
      .map((name) => ({ file: `${folder}/${name}`, exists: existingFiles.includes(`${name}.ts`) }));
  });

  assert.ok(files.length > 30, diagram);
  assert.deepEqual(
    files.filter(({ exists }) => !exists),
    [],
  );
});

test('every link between documents points to an existing file and heading', () => {
  const problems: string[] = [];
  for (const page of PAGES) {
    for (const target of linksOf(read(page))) {
      const [path = '', anchor] = target.split('#', 2);
      const file = path === '' ? join(ROOT, page) : resolve(ROOT, dirname(page), path);
      if (!existsSync(file)) problems.push(`${page}: ${target}`);
      else if (anchor !== undefined && !anchorsOf(readFileSync(file, 'utf8')).has(anchor)) {
        problems.push(`${page}: ${target}: no such heading`);
      }
    }
  }

  assert.deepEqual(problems, []);
});

test('every document under docs/ is linked from the README or from another document', () => {
  const linked = new Set<string>();
  for (const page of PAGES) {
    for (const [, target = ''] of read(page).matchAll(/\]\(([^)\s#]+)[^)]*\)/g)) {
      linked.add(
        relative(ROOT, resolve(ROOT, dirname(page), target))
          .split(sep)
          .join('/'),
      );
    }
  }

  const orphanedPages = PAGES.filter(
    (path) => path.startsWith('docs/') && !linked.has(path) && !linked.has(dirname(path)),
  );
  assert.deepEqual(orphanedPages, []);
});

/** The usual terms for Carillon's features, by the guide in which readers should find them. */
const SEARCH_TERMS: Readonly<Record<string, readonly string[]>> = {
  'README.md': ['at-most-once', 'at-least-once', 'high availability', 'failover', 'quorum'],
  'docs/guarantees.md': ['at-most-once', 'at-least-once', 'exactly-once', 'split brain'],
  'docs/jobs.md': ['backoff', 'misfire', 'retention', 'environment variable'],
  'docs/recipes.md': ['dependency', 'DAG'],
  'docs/workflows.md': ['dependency', 'DAG', 'backfill'],
  'docs/schedules.md': ['cron expression', 'DST'],
  'docs/queue.md': [
    'enqueue',
    'FIFO',
    'backpressure',
    'throttle',
    'dead letter',
    'rate limit',
    'deduplication',
    'debounce',
  ],
  'docs/notifications.md': ['notification', 'SLA'],
  'docs/api.md': ['idempotency key'],
  'docs/access.md': ['RBAC', 'authentication', 'SSO'],
  'docs/secrets.md': ['rotation'],
  'docs/production.md': ['high availability', 'failover', 'quorum', 'rolling upgrade', 'rollback'],
  'docs/operations.md': ['graceful shutdown', 'clock skew', 'rotation'],
  'docs/monitoring.md': ['monitoring', 'health check'],
  'docs/disaster-recovery.md': ['disaster recovery'],
  'docs/troubleshooting.md': ['quorum', 'split brain'],
};

test('the guides contain the terms that people search for', () => {
  const missing = Object.entries(SEARCH_TERMS).flatMap(([page, terms]) => {
    const text = read(page)
      .replaceAll(/\]\([^)]*\)/g, ']')
      .replaceAll(/\s+/g, ' ');
    return terms.filter((term) => !new RegExp(`\\b${term}s?\\b`, 'i').test(text)).map((term) => `${page}: ${term}`);
  });

  assert.deepEqual(missing, []);
});

test('the index of the reference links to every reference page', () => {
  const pages = readdirSync(join(ROOT, 'docs/reference')).filter((name) => name !== 'README.md');
  const linked = linksOf(read('docs/reference/README.md')).filter((target) => !target.startsWith('../'));

  assert.deepEqual(linked.toSorted(), pages.toSorted());
});

function markdownFiles(): string[] {
  const rootPages = readdirSync(ROOT).filter((name) => name.endsWith('.md'));
  const docs = readdirSync(join(ROOT, 'docs'), { recursive: true })
    .map((name) => `docs/${String(name).split(sep).join('/')}`)
    .filter((name) => name.endsWith('.md'));
  return [...rootPages, ...docs].sort();
}

function read(path: string): string {
  return readFileSync(join(ROOT, path), 'utf8');
}

/** Returns the cells of the first table below a heading, without its header row. */
function tableBelow(page: string, heading: string): string[][] {
  const text = read(page);
  const start = text.indexOf(`\n${heading}\n`);
  assert.notEqual(start, -1, `${page} has no heading ${heading}`);
  const lines = text.slice(start).split('\n');
  const first = lines.findIndex((line) => line.startsWith('|'));
  const after = lines.findIndex((line, index) => index > first && !line.startsWith('|'));
  const rows = lines.slice(first + 2, after === -1 ? undefined : after);
  return rows.map((line) => line.replace(/^\|\s*|\s*\|$/g, '').split(/\s*\|\s*/));
}

function codeSpansIn(text: string): string[] {
  return [...text.matchAll(/`([^`]+)`/g)].map(([, inner = '']) => inner);
}

/** Collects commands from code blocks and inline code. */
function commandLines(text: string): string[] {
  const blocks = [...text.matchAll(/^```[a-z]*\n([\s\S]*?)^```/gm)].flatMap(([, block = '']) =>
    block.split(/(?: \\)?\n/),
  );
  const inline = codeSpansIn(text.replace(/^```[\s\S]*?^```/gm, ''));
  const start = /^(?:\$ )?(?:[A-Z_]+=\S* |[a-z]+=\$\()*(?:npx )?carillon (?=[a-z-])/;
  return [...blocks, ...inline].filter((line) => start.test(line)).map((line) => line.replace(start, ''));
}

/** Walks down the commands and looks each option up; what follows an unquoted shell operator is another command. */
function commandLineError(program: Command, line: string): string | undefined {
  const words = shellWords(/^(?:'[^']*'|"[^"]*"|(?!\s(?:&&|\|\|?|#|>)\s).)*/.exec(line)?.[0] ?? '');
  let command = program;
  while (words.length > 0) {
    const found = command.commands.find((child) => [child.name(), ...child.aliases()].includes(words[0] ?? ''));
    if (found === undefined) break;
    command = found;
    words.shift();
  }
  if (command === program) return `there is no command ${words[0]}`;
  const isGroup = command.commands.length > 0 && command.registeredArguments.length === 0;
  if (isGroup && words[0] !== undefined && !words[0].startsWith('-')) return `there is no command ${words[0]}`;
  const operands: string[] = [];
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    // What follows is the line that `exec` runs.
    if (word === '--') return undefined;
    // A lone `-` means standard input.
    if (!word.startsWith('-') || word === '-') operands.push(word);
    else if (word !== '--help') {
      const option = command.options.find(({ long, short }) => [long, short].includes(word.split('=', 1)[0]));
      if (option === undefined) return `there is no option ${word}`;
      if (option.required && !word.includes('=') && words.shift() === undefined) return `${word} lacks its value`;
    }
  }
  const operandsMax = command.registeredArguments.length;
  return operands.length > operandsMax ? `${operands[operandsMax]} is one operand too many` : undefined;
}

function shellWords(line: string): string[] {
  return [...line.matchAll(/(?:[^\s'"]|'[^']*'|"[^"]*")+/g)].map(([word]) => word.replace(/['"]/g, ''));
}

/** Derives anchors from headings, as Markdown hosts do. */
function anchorsOf(text: string): Set<string> {
  const headings = [...text.replace(/^```[\s\S]*?^```/gm, '').matchAll(/^#{1,6} (.+)$/gm)];
  return new Set(
    headings.map(([, heading = '']) =>
      heading
        .toLowerCase()
        .replace(/[^\p{L}\p{N}\s_-]/gu, '')
        .trim()
        .replace(/\s/g, '-'),
    ),
  );
}

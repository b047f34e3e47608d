/** Every link into the built manual, and within it, leads to an existing section. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import type { Command } from 'commander';
import { warningPrinter } from '../../src/cli/commands/common/server-warnings.ts';
import { arrangeHelp } from '../../src/cli/help/arrange-help.ts';
import { COMMAND_SECTIONS, manualHelp } from '../../src/cli/help/manual.ts';
import type { ClientReply } from '../../src/client/client.ts';
import { ATTENTION_KINDS } from '../../src/jobs/attention.ts';
import { EXECUTORS } from '../../src/jobs/executor-kinds/executor-kinds.ts';
import { fullJob, type Job } from '../../src/jobs/job.ts';
import { checkJob } from '../../src/jobs/job-check.ts';
import { JOB_FIELDS } from '../../src/jobs/job-fields.ts';
import { type ManualTopic, manualPath } from '../../src/jobs/manual-links.ts';
import { WARNING_SECTIONS, warningSection } from '../../src/jobs/manual-sections.ts';
import { PROBLEM_KINDS } from '../../src/jobs/problems/cluster-events.ts';
import { PROBLEM_TABLE } from '../../src/jobs/problems/problems.ts';
import { createIntlZones } from '../../src/jobs/schedule/time/intl-zones.ts';
import { commandWarning } from '../../src/jobs/shell/advice.ts';
import { commandTree } from '../helpers/command-tree.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { test } from '../helpers/slow.ts';
import { FILES, isDead, read } from './site.ts';

const PAGES = FILES.filter((file) => file.endsWith('.html'));

test('every link and image in the manual is relative and exists, except for links to other sites', {
  slow: true,
}, () => {
  const dead = PAGES.flatMap((page) =>
    [...read(page).matchAll(/ (?:href="(?!https?:)|src=")([^"]*)/g)]
      .filter(
        ([, link = '']) =>
          link.startsWith('/') || isDead(link.startsWith('#') ? page + link : posix.join(page, '..', link)),
      )
      .map(([, link]) => `${page}: ${link}`),
  );

  assert.ok(PAGES.length > 100);
  assert.deepEqual(dead, []);
});

test('every link that the previous release prints or ships still leads to its section', () => {
  const sections = readFileSync(join(projectRoot(), 'test/manual/released-links.txt'), 'utf8').trim().split('\n');

  const dead = sections.filter((section) => {
    const [page, anchor = ''] = section.split(/(?=#)/);
    const [, target] = /class="moved" href="([^"]+)/.exec(read(`${page}.html`)) ?? [];
    if (target === undefined) return isDead(`${page}.html${anchor}`);
    return isDead(join(page, '..', target.includes('#') ? target : target + anchor));
  });

  assert.ok(sections.length > 100);
  assert.deepEqual(dead, [], 'keep the heading, or put <a id="OLD-ANCHOR"></a> above the section that replaces it');
});

test('no page has inline styles or scripts, which the Content-Security-Policy forbids', () => {
  assert.deepEqual(
    PAGES.filter((page) => /<style| style="|<script(?![^>]* src=)/.test(read(page))),
    [],
  );
});

test('every job field and executor option has a section', () => {
  const fields = Object.values(JOB_FIELDS)
    .filter(({ isHidden }) => !isHidden)
    .map(({ json }) => ({ field: json }));
  const options = Object.entries(EXECUTORS).flatMap(([executor, kind]) => [
    { executor },
    ...Object.keys(kind.options).map((option) => ({ executor, option })),
  ]);

  assertLinked([...fields, { field: 'retry.delay' }, ...options, { executor: 'custom', option: 'colour' }]);
});

test('every kind of problem has a section', () => {
  const kinds = [...ATTENTION_KINDS, ...Object.keys(PROBLEM_KINDS)];

  assert.deepEqual([...PROBLEM_TABLE.keys()].sort(), kinds.sort());
  assertLinked([...kinds, 'of-a-newer-server'].map((problem) => ({ problem })));
});

test('the sections of warnings, and those in the source of the web UI, exist', () => {
  const web = join(projectRoot(), 'web');
  const literals = readdirSync(web, { recursive: true, encoding: 'utf8' })
    .filter((file) => /\.tsx?$/.test(file))
    .flatMap((file) => [
      ...readFileSync(join(web, file), 'utf8').matchAll(
        /(?:<ManualLink\s+|manualPath\(\{ )(section|field)(?:="|: ')([^"']+)/g,
      ),
    ]);

  assertLinked(literals.map(([, kind, name = '']) => (kind === 'field' ? { field: name } : { section: name })));
  assertLinked([...WARNING_SECTIONS.map(([, section]) => ({ section })), { warning: 'of a newer server' }]);
});

test("a job's warnings lead to the section about their subject", () => {
  const nodes = [{ isServer: true, tags: {} }];
  const context = {
    zones: createIntlZones(),
    defaultZone: 'UTC',
    executors: ['shell'],
    nodes,
    defaultTargets: 1,
    nowMs: Date.UTC(2026, 0, 1),
  };
  const cases: readonly (readonly [Partial<Job>, string])[] = [
    [{ tags: { role: 'web' } }, 'jobs#tags-and-targets'],
    [{ schedule: '*/90 * * * *' }, 'schedules#syntax'],
    [{ schedule: '* 3 * * *' }, 'schedules#syntax'],
    [{ catchUp: 'all', concurrency: 'forbid' }, 'jobs#late-and-missed-runs'],
    [{ priority: 3 }, 'reference/job-fields#which-fields-apply-to-which-runs'],
    [{ executorConfig: { command: 'sh -c "pg_dump shop | gzip"', shell: 'true' } }, 'jobs#failed-commands'],
    [{ executorConfig: { command: 'dump && upload; date', shell: 'true' }, errexit: true }, 'jobs#failed-commands'],
    [{ executorConfig: { command: 'grep new log', shell: 'true' } }, 'jobs#failed-commands'],
    [{ retries: 5000 }, 'jobs#retries'],
    [{ executorConfig: { command: 'true', cwd: '~/secret files' } }, 'jobs#shell-jobs'],
  ];

  for (const [changes, section] of cases) {
    const job = fullJob({
      name: 'report',
      schedule: '@daily',
      executor: 'shell',
      executorConfig: { command: 'true' },
      ...changes,
    });
    const warnings = checkJob(job, context).warnings.concat(commandWarning(job) ?? []);
    assert.deepEqual(warnings.map(warningSection), [section], JSON.stringify([changes, warnings]));
  }
});

test('the help of every command links to a section of its own or of its group', { slow: true }, async () => {
  const program = await commandTree();
  arrangeHelp(program, false);
  const links = new Map<string, string>();
  const visit = (command: Command, path: string): void => {
    const parts: string[] = [];
    command.configureOutput({ writeOut: (part) => parts.push(part) }).outputHelp();
    links.set(path, /\/ui\/manual\/(\S+)/.exec(parts.join(''))?.[1] ?? '');
    for (const child of command.createHelp().visibleCommands(command))
      if (child.name() !== 'help') visit(child, `${path} ${child.name()}`.trim());
  };

  visit(program, '');

  assert.deepEqual(
    [...links].filter(([path, link]) => isDead(link) || (path !== '' && link === 'index.html')),
    [],
  );
  assert.deepEqual(
    Object.values(COMMAND_SECTIONS)
      .flat()
      .filter((path) => !links.has(path)),
    [],
  );
});

test('the help links to the first HTTP server, with its path prefix and without credentials', () => {
  for (const [url, root] of [
    ['https://ann:pass,word@one.example/cron/,https://two.example', 'https://one.example/cron'],
    ['one.example:81,two.example:82', 'http://one.example:81'],
    ['nats://one.example', 'http://SERVER'],
    ['http://[', 'http://SERVER'],
  ] as const)
    assert.equal(manualHelp('carillon job add', { url }).split(' ').at(-1), `${root}/ui/manual/jobs.html`);
});

test('the CLI prints the link of a repeated warning once', () => {
  const printed: string[] = [];
  const print = warningPrinter((text) => printed.push(text), 'http://one.example/ui/');
  const warning = 'no worker is connected for this job';
  const reply = { header: (name: string) => (name === 'Carillon-Warning' ? warning : undefined) } as ClientReply;

  for (const name of ['mail', 'images']) print({ operation: 'put', name }, reply);

  assert.deepEqual(printed, [`${warning}\n  see http://one.example/ui/manual/executors.html#workers`, warning]);
});

function assertLinked(topics: readonly ManualTopic[]): void {
  assert.ok(topics.length > 0);
  assert.deepEqual(topics.map((topic) => posix.relative('manual', manualPath(topic))).filter(isDead), []);
}

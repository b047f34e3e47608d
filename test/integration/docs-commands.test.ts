/**
 * Runs the manual's commands, and checks the output that it shows. The `sh` and `console` blocks of each page run as one
 * script, in an empty folder and on separate ports (see `fixtures/page-prelude.sh`). To run one page:
 *
 *     node --test-name-pattern=docs/jobs.md dist/test/integration/docs-commands.test.js
 *
 * An `sh` block has only commands. In a `console` block:
 *
 * - A command starts with `$ `, and continues on the next line after a backslash.
 * - The lines below it are its whole output, stdout and stderr together. If there are none, the output is not checked.
 * - A line `…` stands for any number of lines, and `…` within a line for any text.
 * - Timestamps, durations, sizes, IDs, ports, versions, callers and spacing may differ (see `helpers/shown-output.ts`).
 *   Counts and words must be equal, unless the block's override lists them in `varies`.
 * - A command must succeed, unless it shows output and has a comment such as `# exits with status 1`.
 *
 * If the output depends on background work, wait for that work in the block's `before`, with `until_prints`.
 * A failure lists every mismatch on the page with its line and the real output, ready to paste.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cp, mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { delimiter, dirname, join } from 'node:path';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { COMPILE_CACHE } from '../helpers/compile-cache.ts';
import { MAIN, temporaryDirectory } from '../helpers/dev-node.ts';
import { freePort } from '../helpers/free-port.ts';
import { type ShellBlock, shellBlocksOf } from '../helpers/markdown.ts';
import { findNatsServer } from '../helpers/nats-server.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { matchesShownOutput } from '../helpers/shown-output.ts';

/** Special handling for the block that starts with `prefix`, not counting the prompt. */
interface BlockOverride {
  readonly prefix: string;
  /** Why it cannot run here. */
  readonly skipped?: string;
  /** Setup that the page describes in prose. */
  readonly before?: string;
  /** An additional check after the block has succeeded. */
  readonly after?: string;
  /** Other text in the output that may differ, such as a path or the leader's name. It needs the flag `g`. */
  readonly varies?: RegExp;
}

const NEEDS_DOCKER = 'needs Docker: covered by test/deploy';
const NEEDS_ROOT = 'needs root and systemd: test/systemd installs the package';

const OVERRIDES: Readonly<Record<string, readonly BlockOverride[]>> = {
  'README.md': [
    { prefix: 'npm ci && npm start', skipped: 'builds the program under test: covered by .ci/run' },
    { prefix: 'docker compose', skipped: NEEDS_DOCKER },
  ],
  'docs/compose.md': [
    { prefix: 'docker compose', skipped: NEEDS_DOCKER },
    { prefix: 'mkdir', skipped: NEEDS_DOCKER },
    { prefix: 'alias carillon', skipped: NEEDS_DOCKER },
    { prefix: 'carillon', skipped: NEEDS_DOCKER },
    { prefix: 'deploy/roll.sh', skipped: NEEDS_DOCKER },
    { prefix: 'cp deploy/roll.sh', skipped: NEEDS_DOCKER },
  ],
  'docs/monitoring.md': [{ prefix: 'carillon token create', before: 'carillon dev; until_up' }],
  'docs/statistics.md': [{ prefix: 'carillon job stats', before: 'carillon dev; until_up' }],
  'docs/nats-triggers.md': [{ prefix: 'carillon job add', before: 'carillon dev; until_up' }],
  'docs/first-job.md': [
    { prefix: 'PATH=$PATH:/usr/sbin nats-server', before: 'stop_all' },
    {
      prefix: "echo 'first order'",
      before: 'until_prints "exit code 1|failed" carillon run show "$run"',
      varies: /attempt \d/g,
    },
    { prefix: 'carillon job add tick', varies: /leader|server|\d+\/\d+/g },
    {
      prefix: 'leader=',
      before: "until_prints 'there are more' carillon job fires tick --limit 2 --url nats://127.0.0.1",
      varies: /^s\d/g,
    },
  ],
  'docs/on-call.md': [
    { prefix: 'carillon run failures', before: 'begin_bad_night' },
    // Peaks are sampled, so they can miss a short run.
    { prefix: 'carillon queue history', varies: /(?<=whole period)( +\d+){3}/g },
    { prefix: 'backfill=', before: 'touch orders.csv' },
  ],
  'docs/schedules.md': [
    {
      prefix: 'carillon schedule preview',
      before: 'carillon dev; until_up',
      varies: /the clock goes.*/g,
    },
  ],
  'docs/executors.md': [
    { prefix: 'carillon job add report', skipped: 'needs Docker and an image: test/deploy runs containers' },
    { prefix: 'carillon job add vacuum', skipped: 'needs a cluster: kubernetes-client.test.ts has a stand-in' },
    { prefix: 'carillon job add resize', before: 'carillon dev; until_up' },
    { prefix: 'carillon job add greet', before: 'carillon dev --executors-dir executors; until_up' },
  ],
  'docs/queue.md': [
    { prefix: 'carillon queue create remind --command', before: 'carillon dev; until_up' },
    { prefix: 'curl http://127.0.0.1:8080/v1/queues', varies: /pending|running|succeeded/g },
    { prefix: 'carillon job add summary', varies: /batch \w+/g },
  ],
  'docs/recipes.md': [
    { prefix: 'carillon job add dump', before: 'carillon dev --tag my_role=web --tag db=main; until_up' },
    { prefix: 'carillon job add migrate', before: "echo '#!/bin/sh' >migrate; chmod +x migrate" },
  ],
  'docs/workflows.md': [
    { prefix: 'carillon job add extract', before: 'carillon dev; until_up' },
    { prefix: 'carillon workflow show', before: 'until_prints approv carillon workflow show "$release"' },
    // Around a clock change, 72 hours can contain two or four nights.
    { prefix: 'carillon job backfill', varies: /[234] times/g },
  ],
  'docs/jobs-in-git.md': [
    {
      prefix: 'carillon plan -f jobs     #',
      before:
        "mkdir jobs; echo '{name: backup, schedule: 0 3 * * *, command: date}' >jobs/backup.yaml; " +
        'carillon dev; until_up; carillon apply -f jobs',
    },
    // The page's own template is covered by environments.test.ts.
    { prefix: 'DEPLOY_HOST=', before: 'cp jobs/backup.yaml jobs.template' },
    { prefix: 'crontab -l', before: "crontab() { echo '0 4 * * * /opt/sweep.sh'; }" },
  ],
  'docs/migrate.md': [{ prefix: 'carillon cluster set', before: 'begin_dkron' }],
  'docs/api.md': [
    { prefix: 'curl http://127.0.0.1:8080/v1/jobs -d', before: 'carillon dev --tag my_role=db; until_up' },
    { prefix: 'curl -N http', skipped: 'never terminates: covered by events-routes.test.ts' },
    { prefix: 'nats req', before: 'carillon dev; until_up; export NATS_URL=$(printed_nats_url)' },
  ],
  'docs/backup.md': [
    { prefix: 'carillon backup .', before: 'begin_archived_queue' },
    { prefix: 'carillon queue delete', before: 'rm -r backups; begin_archived_queue' },
    {
      prefix: 'carillon restore prod.jsonl.gz --job',
      skipped: 'needs another deletion: restore-job.test.ts covers it',
    },
    { prefix: 'carillon queue failures', skipped: 'needs the ID of a group' },
    { prefix: 'carillon restore prod.jsonl.gz --keep', before: 'carillon dev --data-dir new; until_up' },
    {
      prefix: 'carillon restore --start-empty',
      before: 'carillon dev --data-dir empty --backup-dir backups --await-restore; until_up',
    },
  ],
  'docs/access.md': [
    { prefix: 'carillon login', skipped: 'needs an identity provider and a browser' },
    { prefix: 'token=$(carillon token create', before: 'carillon dev; until_up' },
    { prefix: 'carillon job versions', skipped: 'needs a specific version number: audit-command.test.ts restores one' },
  ],
  'docs/networking.md': [{ prefix: 'carillon cluster ca', before: 'carillon cluster key carillon.key' }],
  'docs/operations.md': [
    { prefix: 'carillon join-token create', skipped: 'needs a cluster: cluster-identities.test.ts covers it' },
    { prefix: 'carillon node identities', skipped: 'needs a cluster: cluster-identities.test.ts covers it' },
    {
      prefix: 'carillon run failures',
      before: 'carillon dev --node-name a1; until_up; carillon job put --name report --schedule @daily --command date',
    },
    { prefix: 'carillon cluster status', skipped: 'lists alternatives, not steps: covered by cluster-servers.test.ts' },
  ],
  'docs/notifications.md': [
    {
      prefix: 'carillon notification add ops',
      before:
        'carillon dev; until_up; carillon job put --name backup --schedule @daily --command date; ' +
        `node -e 'http.createServer((_, response) => response.end()).listen(8083, "127.0.0.1")' >/dev/null 2>&1 & ` +
        'nodes+=($!:); SLACK_URL=http://127.0.0.1:8083; PING_URL=$SLACK_URL; TICKETS_URL=$SLACK_URL; ' +
        'until curl --silent $SLACK_URL; do command sleep 0.1; done',
    },
    { prefix: 'carillon notification add oncall', skipped: 'needs an SMTP server: stored-receivers.test.ts covers it' },
    ...['pager', 'teams', 'phone'].map((name) => ({
      prefix: `carillon notification add ${name}`,
      skipped: 'needs an external service: messages/incident-recipes.test.ts covers its template',
    })),
  ],
  'docs/production.md': [
    { prefix: 'carillon cluster key carillon.key', skipped: 'needs several machines: cluster-join.test.ts covers it' },
    { prefix: 'docker build', skipped: 'needs Docker and a Kubernetes cluster: helm.test.ts renders the chart' },
    { prefix: 'kubectl', skipped: 'needs a Kubernetes cluster: helm.test.ts renders the chart' },
    { prefix: 'npm ci && npm run package', skipped: NEEDS_ROOT },
    { prefix: 'sudo', skipped: NEEDS_ROOT },
    { prefix: 'export CARILLON_TOKEN', skipped: NEEDS_ROOT },
    { prefix: 'export CARILLON_URL', skipped: 'has placeholders' },
    {
      prefix: 'carillon health',
      before: 'begin_composed_cluster; export CARILLON_TOKEN=$(cat deploy/secrets/api-token)',
      varies: /leader|voter|server|^warning.*/gm,
    },
  ],
  'docs/reference/queues.md': [
    {
      prefix: 'carillon job missed',
      before:
        "carillon dev; until_up; carillon queue create reports; carillon queue schedule reports customer-7 --schedule '0 8 * * *'",
    },
  ],
  'docs/disaster-recovery.md': [
    { prefix: 'export CARILLON_TOKEN', skipped: NEEDS_ROOT },
    { prefix: 'sudo', skipped: NEEDS_ROOT },
    { prefix: 'carillon health --json', skipped: NEEDS_ROOT },
    {
      prefix: 'carillon restore',
      before:
        'carillon dev; until_up; carillon job add report --schedule @yearly --command true; carillon backup prod.jsonl.gz; carillon dev --data-dir new; until_up',
    },
  ],
  'docs/secrets.md': [{ prefix: 'printf %s', before: 'carillon dev; until_up' }],
  'docs/troubleshooting.md': [
    { prefix: 'export CARILLON_TOKEN', skipped: 'is for a cluster with systemd' },
    {
      prefix: 'carillon health',
      before: 'carillon dev; until_up; carillon job put --name backup --schedule @daily --command date',
    },
    { prefix: 'kill', before: 'begin_jobs_of_similar_names', after: 'one_of_them_has_ended' },
    { prefix: 'carillon job unquarantine', before: 'carillon job put --name backup --schedule @daily --command date' },
  ],
};

const root = projectRoot();
const natsServer = await findNatsServer();
const PRELUDE = join(root, 'test/integration/fixtures/page-prelude.sh');
const compiledPath = (path: string) => fileURLToPath(new URL(path, import.meta.url));
const filesIn = async (folder: string) => (await readdir(join(root, folder))).map((name) => `${folder}/${name}`);
const pages = ['README.md', ...(await filesIn('docs')), ...(await filesIn('docs/reference'))];

describe("the manual's commands succeed in order", () => {
  for (const page of pages.filter((name) => name.endsWith('.md'))) {
    test(page, async () => {
      const text = await readFile(join(root, page), 'utf8');
      const blocks = shellBlocksOf(text);
      const overrides = OVERRIDES[page] ?? [];
      const unused = overrides.filter((override) => !blocks.some((block) => matches(override, block)));
      assert.deepEqual(unused, [], 'these overrides match no block');
      if (blocks.every((block) => overrideFor(block, overrides).skipped !== undefined)) return;

      const folder = join(await temporaryDirectory(), 'page');
      await mkdir(join(folder, 'functions'), { recursive: true });
      await cp(join(root, 'deploy'), join(folder, 'deploy'), { recursive: true });
      const [, module = ''] = /^```js\n([\s\S]*?)^```/m.exec(text) ?? [];
      await writeFile(join(folder, 'functions', 'rows.mjs'), module);
      const failures = await runPage(page, scriptOf(text, blocks, overrides), folder);
      const mismatches = await Promise.all(
        blocks.map((block) => mismatchesOf(page, block, overrideFor(block, overrides), folder)),
      );
      const problems = [...mismatches.flat(), ...failures];
      assert.ok(problems.length === 0, problems.join('\n'));
    });
  }
});

test('shown output may differ in times and IDs, but not in words, counts or lines', () => {
  const shown = 'run 0-2a-h1  failed at 2027-01-02T03:00:00Z after 12 ms\n…\n2 runs of … wait';
  const printed = 'run 0-3-h1f failed at 2028-11-12T04:10:00.120Z after 1 min 3 s\na\nb\n2 runs of mail wait\n';

  assert.ok(matchesShownOutput(shown, printed));
  assert.ok(matchesShownOutput(shown, printed.replace('2 runs', '3 runs'), /\d runs/g));
  for (const wrong of [printed.replace('failed', 'ended'), printed.replace('2 runs', '3 runs'), `${printed}more`, '']) {
    assert.ok(!matchesShownOutput(shown, wrong), wrong);
  }
});

async function mismatchesOf(
  page: string,
  block: ShellBlock,
  override: BlockOverride,
  folder: string,
): Promise<string[]> {
  if (override.skipped !== undefined) return [];
  const mismatches: string[] = [];
  for (const { start, text } of block.outputs) {
    const line = pageLine(block, start);
    const printed = await readFile(join(folder, '..', `${line}.output`), 'utf8').catch(() => undefined);
    if (printed === undefined) mismatches.push(`${page}:${line}: did not run`);
    else if (!matchesShownOutput(text, printed, override.varies)) {
      mismatches.push(`${page}:${line}: the real output differs:\n$ ${block.lines[start]}\n${printed}`);
    }
  }
  return mismatches;
}

/** Returns the block's lines, with the commands that show output redirected to one file each. */
function capturingLines(block: ShellBlock): string[] {
  const lines = [...block.lines];
  for (const { start, end } of block.outputs) {
    const [, status = '0'] = /#.*exits with status (\d+)/.exec(lines[end - 1] ?? '') ?? [];
    const line = pageLine(block, start);
    lines[start] = `exit_status=0; { ${lines[start]}`;
    lines[end] = `} >"$OUTPUTS/${line}.output" 2>&1 || exit_status=$?; expect_status ${status} ${line}`;
  }
  return lines;
}

function pageLine(block: ShellBlock, index: number): number {
  return block.firstLine + index + 2;
}

/** Keeps the page's line numbers, so that shell errors point to the right line. */
function scriptOf(text: string, blocks: readonly ShellBlock[], overrides: readonly BlockOverride[]): string {
  const script = text.split('\n').map(() => '');
  script[0] = '. ../prelude.sh';
  for (const block of blocks) {
    const { skipped, before = '', after = '' } = overrideFor(block, overrides);
    if (skipped !== undefined) continue;
    script.splice(block.firstLine, block.lines.length + 2, before, ...capturingLines(block), `until_up; ${after}`);
  }
  return script.join('\n');
}

function overrideFor(block: ShellBlock, overrides: readonly BlockOverride[]): BlockOverride {
  return overrides.find((override) => matches(override, block)) ?? { prefix: '' };
}

function matches({ prefix }: BlockOverride, { lines }: ShellBlock): boolean {
  return lines[0]?.startsWith(prefix) === true;
}

/** Returns the failure that stopped the script, if any. */
async function runPage(page: string, script: string, folder: string): Promise<string[]> {
  const ports = new Map<string, number>();
  for (const port of ['8080', '8081', '8082', '8083', '4222', '8222']) ports.set(port, await freePort());
  const natsPort = ports.get('4222');
  // Others may run jobs of this name on this machine.
  const job = `backup-${ports.get('8080')}`;
  const withTestAddresses = (text: string) =>
    text
      .replaceAll(/\b\d{4}\b/g, (port) => String(ports.get(port) ?? port))
      .replaceAll(/nats:\/\/127\.0\.0\.1(?!:)/g, `nats://127.0.0.1:${natsPort}`)
      .replaceAll("'nats://…'", '"$(printed_nats_url)"')
      .replaceAll('http://dkron:', 'http://127.0.0.1:')
      .replaceAll('CARILLON_JOB=backup', `CARILLON_JOB=${job}`);
  const file = join(folder, 'page.sh');
  await writeFile(file, withTestAddresses(script));
  await writeFile(join(folder, '..', 'prelude.sh'), withTestAddresses(await readFile(PRELUDE, 'utf8')));
  const natsConfig = join(folder, 'deploy', 'nats.conf');
  await writeFile(natsConfig, withTestAddresses(await readFile(natsConfig, 'utf8')).replace('0.0.0.0', '127.0.0.1'));
  const environment = {
    PATH: [dirname(process.execPath), dirname(natsServer), '/usr/bin', '/bin'].join(delimiter),
    HOME: folder,
    PAGE: page,
    OUTPUTS: dirname(folder),
    MAIN,
    NATS_TOOL: compiledPath('../helpers/nats-tool.js'),
    JOB: job,
    AWS_EC2_METADATA_DISABLED: 'true',
    ...COMPILE_CACHE,
  };
  const { code, output } = await new Promise<{ code: unknown; output: string }>((resolve) => {
    const options = { cwd: folder, env: environment, timeout: PAGE_MS_MAX, maxBuffer: 64 * 1_024 * 1_024 };
    execFile('bash', [file], options, (error, out, errors) => {
      resolve({ code: error?.code ?? error?.signal ?? 0, output: `${out.slice(-2_000)}\n${errors.slice(-4_000)}` });
    });
  });
  return code === 0 ? [] : [`${page}: a command failed (${code})\n${output}`];
}

/** Allows for the longest page on a busy machine; on an idle one it takes well under a minute. */
const PAGE_MS_MAX = 400_000;

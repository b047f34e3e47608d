/** `--context` with another address in `CARILLON_URL`, on a terminal provided by `script` and without one. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, beforeEach, test } from 'node:test';
import { shellQuote } from '../../src/jobs/options/split-words.ts';
import { spawnCarillon } from '../cli/cli.ts';
import { type DevNode, MAIN_COMMAND, startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';

const CARILLON = MAIN_COMMAND.map(shellQuote).join(' ');
const PROMPT = '[y/N]';

let staging: DevNode;
let production: DevNode;
let directory: string;
let env: NodeJS.ProcessEnv;

before(async () => {
  [staging, production, directory] = await Promise.all([startDevNode(), startDevNode(), temporaryDirectory()]);
  env = { PATH: process.env['PATH'], XDG_CONFIG_HOME: directory, CARILLON_URL: production.url };
  await mkdir(join(directory, 'carillon'));
  await writeFile(join(directory, 'token'), 'x'.repeat(40));
});

beforeEach(async () => {
  const contexts = [{ name: 'staging', url: staging.url }];
  await writeFile(join(directory, 'carillon/contexts.json'), JSON.stringify({ contexts }));
  for (const node of [staging, production])
    for (const name of ['invoices', 'report'])
      await node.call('POST', '/v1/jobs', { body: { name, schedule: '@manually', command: 'true' } });
});

after(() => Promise.all([staging.stop(), production.stop()]));

/** Runs a shell line, and types `answer` at each question. */
async function onTerminal(line: string, answer: string, variables: NodeJS.ProcessEnv = {}) {
  const command = line.replace('carillon', CARILLON);
  const child = spawn('script', ['-qec', command, '/dev/null'], { env: { ...env, ...variables }, cwd: directory });
  let [text, questions] = ['', 0];
  child.stdout.setEncoding('utf8').on('data', (chunk: string) => {
    text += chunk.replaceAll('\r', '');
    for (; questions < text.split(PROMPT).length - 1; questions += 1) child.stdin.write(answer);
  });
  const [code] = await once(child, 'close');
  return { code, text, questions };
}

async function jobsOf(node: DevNode): Promise<readonly string[]> {
  const jobs = (await (await fetch(`${node.url}/v1/jobs`)).json()) as readonly { readonly name: string }[];
  return jobs.map(({ name }) => name);
}

/** The changes and run requests that a node has recorded. */
async function auditOf(node: DevNode): Promise<string> {
  return (await spawnCarillon(['audit', '--json', '--url', node.url])).out;
}

test('on a terminal, a write names both addresses, and changes nothing unless the answer is yes', async () => {
  await spawnCarillon(['backup', join(directory, 'all.backup'), '--url', staging.url]);
  await writeFile(join(directory, 'job.json'), '{"name": "new", "schedule": "@manually", "command": "true"}');
  const audit = await auditOf(production);

  for (const [line, answer] of [
    ['carillon job delete invoices report', 'n\n'],
    ['carillon job delete invoices --yes', '\n'],
    ['carillon job run invoices', '\x03'],
    ['carillon exec true', '\x04'],
    ['carillon apply -f job.json', 'n\n'],
    ['carillon restore all.backup --jobs-only --replace', 'n\n'],
    ['carillon notification test', 'n\n'],
    ['cat job.json | carillon job put -', 'n\n'],
  ] as const) {
    const { code, text, questions } = await onTerminal(`${line} --context staging`, answer);

    assert.deepEqual([code, questions], [125, 1], `${line}: ${text}`);
    assert.ok(text.includes(`Context staging is ${staging.url}, but CARILLON_URL selects ${production.url}.`), text);
    assert.match(text, /carillon: nothing was changed; to use context staging, unset CARILLON_URL\n$/, line);
  }
  assert.match(audit, /invoices/);
  assert.equal(await auditOf(production), audit);
});

test('one yes covers all writes of a command, and the printed undo addresses the cluster that was used', async () => {
  const deleted = await onTerminal('carillon job delete invoices report --context staging', 'y\n');
  const jobs = [await jobsOf(staging), await jobsOf(production)];
  const undo = /carillon job restore-version invoices.*/.exec(deleted.text)?.[0] ?? assert.fail(deleted.text);
  const undone = await onTerminal(undo, 'n\n', { CARILLON_URL: undefined });

  assert.deepEqual([deleted.code, deleted.questions, undone.code], [0, 1, 0]);
  assert.deepEqual(jobs, [['invoices', 'report'], []]);
  assert.deepEqual(await jobsOf(production), ['invoices']);
});

test("a command in a server's warning addresses the cluster of the context", async () => {
  const inStaging = (line: string) => spawnCarillon(line.split(' '), { env: { ...env, CARILLON_URL: undefined } });
  await inStaging('job pause invoices --context staging');
  const deleted = await inStaging('job delete invoices --context staging');

  const { error } = await inStaging(/carillon (job restore-version .*)/.exec(deleted.error)?.[1] ?? assert.fail());

  const resume = /to end that: carillon (.*)/.exec(error)?.[1] ?? assert.fail(error);
  assert.equal(resume, 'job resume --context staging invoices');
  assert.match((await inStaging(resume)).out, /invoices is resumed/);
});

test('a command with piped input takes the answer from the terminal', async () => {
  const { code, text, questions } = await onTerminal('echo hunter2 | carillon secret set db --context staging', 'y\n');

  assert.deepEqual([code, questions], [0, 1], text);
  assert.match(await auditOf(production), /secret/);
});

test('a command in a background process group cannot ask, so it keeps the precedence and the warning', async () => {
  // `timeout` puts its command into a new process group.
  const { code, text, questions } = await onTerminal(
    'true; timeout 20 carillon job delete invoices --context staging </dev/null; exit $?',
    'n\n',
  );

  assert.deepEqual([code, questions], [0, 0], text);
  assert.match(text, /context staging is ignored/);
  assert.deepEqual(await jobsOf(production), ['report']);
});

test('a secret is read from a pipe whose writer is slower than the command', async () => {
  const writer = `for turn in 1 2 3; do ${CARILLON} job list >/dev/null; done; echo hunter2`;
  const child = spawn('sh', ['-c', `(${writer}) | ${CARILLON} secret set slow`], { env, stdio: 'ignore' });

  assert.deepEqual(await once(child, 'close'), [0, null]);
});

test('reads, dry runs, logins and an address on the command line need no confirmation', async () => {
  for (const line of [
    'carillon job list',
    'carillon job delete invoices --dry-run',
    'carillon job update invoices --retries 2 --dry-run',
    'carillon run cancel --job invoices --dry-run',
    `carillon job run invoices --url ${production.url}`,
    'carillon login --token-file token',
    'carillon logout',
  ]) {
    const { code, text, questions } = await onTerminal(`${line} --context staging`, 'n\n');

    assert.deepEqual([code, questions], [0, 0], `${line}: ${text}`);
  }
});

test('`CARILLON_URL` overrides `CARILLON_CONTEXT` with only a warning, also on a terminal', async () => {
  const line = 'carillon job delete invoices';

  const both = await onTerminal(line, 'n\n', { CARILLON_CONTEXT: 'staging' });
  const alone = await onTerminal(line, 'n\n', { CARILLON_CONTEXT: 'staging', CARILLON_URL: undefined });

  assert.deepEqual([both.code, both.questions, alone.code, alone.questions], [0, 0, 0, 0]);
  assert.match(both.text, /context staging is ignored/);
  assert.deepEqual([await jobsOf(staging), await jobsOf(production)], [['report'], ['report']]);
});

test('without a terminal, `CARILLON_URL` takes precedence with a warning', async () => {
  const { code, error } = await spawnCarillon(['job', 'delete', 'invoices', '--context', 'staging'], { env });

  assert.equal(code, 0);
  assert.match(error, /^warning: context staging is ignored, because CARILLON_URL sets another address\n/);
  assert.match(error, new RegExp(`restore-version invoices \\d+ --url ${production.url}\n`));
  assert.deepEqual([await jobsOf(staging), await jobsOf(production)], [['invoices', 'report'], ['report']]);
});

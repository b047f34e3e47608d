/** `--context` with another address in `CARILLON_URL`. */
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

let staging: DevNode;
let production: DevNode;
let directory: string;
let env: NodeJS.ProcessEnv;

before(async () => {
  [staging, production, directory] = await Promise.all([startDevNode(), startDevNode(), temporaryDirectory()]);
  env = { PATH: process.env['PATH'], XDG_CONFIG_HOME: directory, CARILLON_URL: production.url };
  await mkdir(join(directory, 'carillon'));
});

beforeEach(async () => {
  const contexts = [{ name: 'staging', url: staging.url }];
  await writeFile(join(directory, 'carillon/contexts.json'), JSON.stringify({ contexts }));
  for (const node of [staging, production])
    for (const name of ['invoices', 'report'])
      await node.call('POST', '/v1/jobs', { body: { name, schedule: '@manually', command: 'true' } });
});

after(() => Promise.all([staging.stop(), production.stop()]));

async function jobsOf(node: DevNode): Promise<readonly string[]> {
  const jobs = (await (await fetch(`${node.url}/v1/jobs`)).json()) as readonly { readonly name: string }[];
  return jobs.map(({ name }) => name);
}

test('--context beats `CARILLON_URL`, also in the printed undo', async () => {
  const { code, error } = await spawnCarillon(['job', 'delete', 'invoices', '--context', 'staging'], { env });

  assert.equal(code, 0);
  assert.match(error, /restore-version invoices \d+ --context staging\n/);
  assert.deepEqual([await jobsOf(staging), await jobsOf(production)], [['report'], ['invoices', 'report']]);
});

test('a command is refused if `CARILLON_URL` and `CARILLON_CONTEXT` disagree, until one is unset', async () => {
  const remove = (variables: NodeJS.ProcessEnv) =>
    spawnCarillon(['job', 'delete', 'invoices'], { env: { ...env, CARILLON_CONTEXT: 'staging', ...variables } });

  const [both, alone] = [await remove({}), await remove({ CARILLON_URL: undefined })];

  assert.deepEqual([both.code, alone.code], [125, 0]);
  assert.match(both.error, /unset one of them/);
  assert.deepEqual([await jobsOf(staging), await jobsOf(production)], [['report'], ['invoices', 'report']]);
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

test('a secret is read from a pipe whose writer is slower than the command', async () => {
  const writer = `for turn in 1 2 3; do ${CARILLON} job list >/dev/null; done; echo hunter2`;
  const child = spawn('sh', ['-c', `(${writer}) | ${CARILLON} secret set slow`], { env, stdio: 'ignore' });

  assert.deepEqual(await once(child, 'close'), [0, null]);
});

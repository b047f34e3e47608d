/** Runs the TypeScript blocks of `docs/recipes.md`. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { connect } from '../../src/client/connect.ts';
import { startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';

const PAGE = await readFile(join(projectRoot(), 'docs/recipes.md'), 'utf8');
const COMMAND = join(projectRoot(), 'dist/src/client/command/main.js');
const AsyncFunction = (async () => {}).constructor as new (...names: string[]) => (...values: unknown[]) => unknown;

const node = await startDevNode();
const carillon = await connect(node.url);
after(() => carillon.close({ timeout: 0 }));

async function runRecipe(heading: string, console: object = {}): Promise<void> {
  const [, code] = /^```ts\n(.*?)^```/ms.exec(PAGE.split(`\n## ${heading}\n`)[1] ?? '') ?? assert.fail(heading);
  await new AsyncFunction('connect', 'console', String(code).replace(/^import .*/, ''))(() => carillon, console);
}

test('the handler of final failures gets the type, payload and error of runs that threw, hung or crashed', async (t) => {
  const reported: unknown[][] = [];
  await runRecipe('React to final failures', { error: (...values: unknown[]) => reported.push(values) });
  const mail = await carillon.queue('mail', { retries: 1, retry: { delay: 1 }, grace: '1s' });
  const program = `export default { logErrors: false, queues: [{ queue: 'mail', handler: (_, { type }) => {
    if (type === 'throws') throw new Error('no such customer');
    if (type === 'crashes') process.kill(process.pid, 'SIGKILL');
    while (type === 'hangs');
  } }] };`;
  const module = join(await temporaryDirectory(), 'worker.mjs');
  await writeFile(module, program);
  const worker = spawn(process.execPath, [COMMAND, module], { env: { CARILLON_URL: node.url }, stdio: 'ignore' });
  t.after(() => worker.kill());

  for (const type of ['succeeds', 'throws', 'crashes']) await mail.enqueue({ to: type }, { type });
  await mail.enqueue({ to: 'hangs' }, { type: 'hangs', attempt_timeout: '2s', retries: 0 });
  await until('all failures are reported', async () => reported[2], 90_000);

  const byType = new Map(reported.map(([type, ...others]) => [type, JSON.stringify(others)]));
  assert.equal(reported.length, 3);
  assert.equal(byType.get('throws'), '[{"to":"throws"},"no such customer"]');
  assert.match(String(byType.get('crashes')), /^\[\{"to":"crashes"\},".*SIGKILL/);
  assert.match(String(byType.get('hangs')), /^\[\{"to":"hangs"\},".*time/);
});

test("a queue's rate limit holds back the runs above it", async () => {
  await runRecipe('Rate limit for a queue');
  const sms = carillon.getQueue('sms');
  let started = 0;
  const ids = await sms.enqueueMany(Array.from({ length: 101 }, (_, payload) => ({ payload })));

  sms.work(() => void started++, { slots: 200 });
  await sms.result(ids[0] ?? '');

  const last = await carillon.call('run-get', { id: ids[100] ?? '' });
  assert.deepEqual([last.state, started <= 100], ['pending', true]);
  assert.match(JSON.stringify(last), /rate/);
});

/** Checkpoints with a real node: over both transports, in the worker command, on the command line and in a backup. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { createClient, type HandlerContext } from '../../src/client/connect.ts';
import { startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { startNatsServer } from '../helpers/nats-server.ts';
import { projectRoot } from '../helpers/project-root.ts';

const nats = await startNatsServer();
after(() => nats.stop());
const node = await startDevNode({ args: ['--nats-url', nats.url] });

function openClient(url = node.url) {
  const carillon = createClient(url);
  after(() => carillon.close({ timeout: 0 }));
  return carillon;
}

for (const [transport, url] of Object.entries({ http: node.url, nats: nats.url }))
  test(`over ${transport}, a handler resumes after a failure, a snooze and the shutdown of its worker`, async () => {
    const queue = await openClient(url).queue(`over-${transport}`, { retry: { delay: 1 } });
    const handler = async (_payload: unknown, context: HandlerContext<readonly number[]>) => {
      const { attempt, checkpoint = [], save, snooze, fail, signal } = context;
      const saving = save([...checkpoint, attempt]);
      if (checkpoint.length === 0) await saving.then(() => fail('down'));
      if (checkpoint.length === 1) snooze(1);
      if (checkpoint.length > 2) return checkpoint;
      void first.close({ timeout: 0 }).then(() => queue.work(handler));
      return once(signal, 'abort');
    };
    const first = queue.work(handler);

    assert.deepEqual(await queue.run(1), [1, 2, 3]);
  });

test('in the worker command, awaited saves are durable, and the last save outlives a crash of its process', async (t) => {
  const carillon = openClient();
  const queue = await carillon.queue('command', { retry: { delay: 1 } });
  const file = join(await temporaryDirectory(), 'worker.mjs');
  const handler = `async (url, { run, checkpoint, save, fail }) => {
    if (checkpoint?.isLast) return checkpoint;
    if (checkpoint === undefined) {
      await save('awaited');
      save({ stored: (await (await fetch(url + '/v1/runs/' + run + '?consistent=true')).json()).checkpoint });
      fail('down');
    }
    save({ ...checkpoint, isLast: true });
    await new Promise((resolve) => process.send({}, resolve));
    process.kill(process.pid, 'SIGKILL');
  }`;
  await writeFile(file, `export default { queues: [{ queue: 'command', handler: ${handler} }] };`);
  const command = join(projectRoot(), 'dist/src/client/command/main.js');

  const worker = spawn(process.execPath, [command, file], { env: { CARILLON_URL: node.url }, stdio: 'ignore' });
  t.after(() => worker.kill('SIGKILL'));

  assert.deepEqual(await queue.run(node.url), { stored: 'awaited', isLast: true });
});

test('`run show` prints the checkpoint, from which `run retry` resumes unless it is told to start afresh', async () => {
  const carillon = openClient();
  const queue = await carillon.queue('manual', { retries: 0 });
  const seen: unknown[] = [];
  queue.work((_payload, { checkpoint, save, fail }) => {
    save({ row: seen.push(checkpoint?.row), note: '\u009b2J' });
    fail('down');
  });
  const retry = async (id: string, ...flags: string[]): Promise<string> => {
    await carillon.wait(id);
    const { out, error } = await node.cli('run', 'retry', id, ...flags);
    return /retried as (\S+)/.exec(out)?.[1] ?? assert.fail(error);
  };

  const last = await retry(await retry(await queue.enqueue(1)), '--from-start');

  await carillon.wait(last);
  assert.deepEqual(seen, [undefined, 1, undefined]);
  assert.match((await node.cli('run', 'show', last)).out, /\ncheckpoint \{"row":3,"note":""\}\n/);
  assert.match((await node.cli('run', 'retry', '--job', 'manual', '--from-start')).error, /requires run IDs/);
});

for (const [transport, url] of Object.entries({ http: node.url, nats: nats.url }))
  test(`over ${transport}, no route and no new backup has the data of a deleted run`, async () => {
    const [carillon, job, customer] = [openClient(url), `erased-${transport}`, `alice-by-${transport}`];
    const queue = await carillon.queue(job, { retries: 1, retry: { delay: 1 } });
    queue.work(async (payload, { save, log }) => {
      await save({ customer });
      log(`${customer} `.repeat(1_000));
      if (payload === `fails for ${customer}`) throw new Error(`no mailbox for ${customer}`);
      return `${customer} `.repeat(10_000);
    });
    const ids: string[] = [];
    for (const payload of [`fails for ${customer}`, `${customer} `.repeat(10_000)])
      ids.push(await queue.enqueue(payload, { headers: { customer, tenant: transport } }));
    for (const id of ids) await carillon.wait(id);
    const paths = [
      ...ids.flatMap((id) => [`runs/${id}`, `runs/${id}?wait=1s`, `runs/${id}/logs`]),
      ...[`runs?job=${job}&payloads=true`, `runs/find?job=${job}&payloads=true`, `jobs/${job}/executions`],
      ...[`jobs/${job}/executions/${ids[0]}-0-1`, `queues/${job}/failures`],
    ];
    const commands = [`run search alice --job ${job}`, `run list --job ${job} --format jsonl --payloads`];
    const others = ['jobs', `jobs/${job}/runs`, 'overview', 'audit', `queues/${job}`, 'failures'];
    const findCopies = async (routes: readonly string[]): Promise<readonly string[]> => {
      const file = join(await temporaryDirectory(), 'backup');
      await node.cli('backup', file, '--outputs');
      const texts = new Map([['backup', gunzipSync(await readFile(file)).toString()]]);
      for (const path of routes) texts.set(path, (await node.call('GET', `/v1/${path}`)).text);
      for (const line of commands) texts.set(line, (await node.cli(...line.split(' '))).out);
      return [...texts].filter(([, text]) => text.includes(customer)).map(([place]) => place);
    };
    assert.deepEqual(await findCopies(paths), ['backup', ...paths, ...commands]);

    const { changed, open_failures } = await carillon.runs({ header: `tenant=${transport}` }).delete();

    assert.deepEqual([changed, open_failures], [2, 1]);
    assert.deepEqual(await findCopies([...paths, ...others]), []);
  });

test('a run that was running during a backup is a kept failure after the restore, and its retry resumes', async (t) => {
  const carillon = openClient();
  const queue = await carillon.queue('backed-up');
  queue.work(async (_payload, { save, signal }) => Promise.all([save({ row: 7 }), once(signal, 'abort')]));
  const id = await queue.enqueue(1);
  await until('the checkpoint is saved', async () => (await carillon.call('run-get', { id })).checkpoint);
  const [file, restored] = [join(await temporaryDirectory(), 'backup'), await startDevNode()];
  t.after(() => restored.stop());

  for (const [target, ...words] of [
    [node, 'backup', file],
    [restored, 'restore', file],
    [restored, 'job', 'resume', '--all'],
    [restored, 'queue', 'retry', 'backed-up', '--all'],
  ] as const) {
    const { code, error } = await target.cli(...words);
    assert.equal(code, 0, error);
  }

  const other = openClient(restored.url);
  const resumed = new Promise((resolve) => other.work('backed-up', (_payload, { checkpoint }) => resolve(checkpoint)));
  assert.deepEqual(await resumed, { row: 7 });
  await other.close();
});

/** `carillon-worker` and frozen workers, with real processes from the installed package. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { connect, type QueueOptions } from '../../src/client/connect.ts';
import { startDevNode, until } from '../helpers/dev-node.ts';
import { nodeProject } from './projects.ts';

// Without the flag, npm queries the registry for the optional NATS client.
const [cwd, node] = await Promise.all([nodeProject('--legacy-peer-deps'), startDevNode()]);
const carillon = await connect(node.url);
const COMMAND = join(cwd, 'node_modules/.bin/carillon-worker');

/** Only first attempts misbehave. */
const HANDLER = `async ({ how }, { run, attempt, signal, log, progress, snooze }) => {
  const sleep = (ms, options) => process.getBuiltinModule('timers/promises').setTimeout(ms, 0, options);
  const helper = ['freeze', 'crash', 'browse', 'export'].includes(how) && attempt === 1 && process.getBuiltinModule('child_process')
    .spawn('sleep', ['100'], { detached: true, env: how === 'freeze' ? {} : process.env });
  // A program has no readable environment while it is being loaded.
  while (helper && how === 'crash' && !process.getBuiltinModule('fs').readFileSync('/proc/' + helper.pid + '/environ').length) await sleep(1);
  if (how === 'daemon') process.getBuiltinModule('child_process').execSync(
    "env -u CARILLON_HANDLER_PROCESS setsid --fork sh -c 'echo daemon $$; exec sleep 100 >&- 2>&-'", { stdio: 'inherit' });
  log('working');
  progress(40, 'busy');
  console.log(run, process.pid, helper.pid ?? process.pid);
  if (attempt > 1) return process.pid;
  if (how === 'freeze') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100_000);
  if (how === 'crash') await new Promise(() => setTimeout(() => { throw new Error('stray'); }));
  if (how === 'wait') await sleep(100_000, { signal });
  if (how === 'throw') throw new Error('no such customer');
  if (how === 'signal' || how === 'browse') await new Promise((resolve) => process.once('SIGUSR2', resolve));
  if (how === 'leak') globalThis.leak = Buffer.alloc(200e6, 1);
  if (how === 'flood') for (let line = 1; line <= 50_000; line++) log('line', line);
  if (how === 'snooze') snooze(1);
  return process.pid;
}`;
const cleanups: (() => unknown)[] = [() => carillon.close({ timeout: 0 })];

function launch(...args: readonly string[]) {
  const child = spawn(process.execPath, args, { cwd, env: { ...process.env, CARILLON_URL: node.url } });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (output += data));
  cleanups.push(() => child.kill('SIGKILL'));
  const printed = (pattern: string) =>
    until(pattern, async () => new RegExp(pattern).exec(output) ?? undefined, 60_000);
  return { child, printed, ended: once(child, 'close').then(([status]) => ({ status, output })) };
}

async function setup(
  name: string,
  { flags = [] as string[], fields = '', options = {} as QueueOptions, program = '' },
) {
  const queue = await carillon.queue<{ how: string }, number>(name, { retry: { delay: 100 }, ...options });
  const file = `${name}.mjs`;
  await writeFile(
    join(cwd, file),
    program || `export default { queues: [{ queue: '${name}', handler: ${HANDLER} }], ${fields} };`,
  );
  const worker = program === '' ? launch(COMMAND, file, ...flags) : launch(file);
  /** Enqueues a run, and waits until its handler has started. */
  const start = async (how: string, key?: string) => {
    const id = await queue.enqueue({ how }, { concurrency_key: key });
    const [, pid, helper] = await worker.printed(`${id} (\\d+) (\\d+)`);
    return { id, pid: Number(pid), helper: Number(helper) };
  };
  return { ...worker, queue, start };
}

const attemptsOf = async ({ id }: { readonly id: string }) => (await carillon.wait(id, 60_000)).executions;
const outcomesOf = async (run: { readonly id: string }) => (await attemptsOf(run)).map(({ outcome }) => outcome);
const untilDead = (pid: number) => until(`process ${pid} has exited`, async () => (isAlive(pid) ? undefined : true));

function isAlive(pid: number): boolean {
  try {
    return !readFileSync(`/proc/${pid}/stat`, 'utf8').includes(') Z ');
  } catch {
    return false;
  }
}

describe('workers in processes', { concurrency: 4 }, () => {
  after(() => Promise.all(cleanups.map((cleanUp) => cleanUp())));

  test('a frozen worker is shown as stalled, and with stallTimeout its runs move to a healthy worker', async () => {
    const program = `import { connect } from '@carillon/client';
      (await connect()).work('stall', ${HANDLER.replace('attempt === 1 &&', 'false &&')}, { slots: 9, name: 'frozen', stallTimeout: '2s' });`;
    const { queue, start } = await setup('stall', { program });
    const [otherRun] = [await start('wait'), await start('freeze')];
    const laterRun = { id: await queue.enqueue({ how: '' }) };

    queue.work(() => 0);

    assert.deepEqual(await outcomesOf(otherRun), ['lost', 'succeeded']);
    assert.deepEqual(
      (await outcomesOf(laterRun)).filter((outcome) => outcome !== 'refused'),
      ['succeeded'],
    );
    assert.match((await node.cli('queue', 'show', 'stall')).out, /stalled: +frozen-/);
    assert.match((await node.cli('cluster', 'members')).out, /frozen-\w+ .* stalled/);
  });

  test('a frozen handler is killed before the next run with its concurrency key starts, and other runs continue', async () => {
    const { queue, start } = await setup('timeout', { fields: 'slots: 3', options: { retries: 0, grace: '1s' } });
    const otherRun = await start('browse');
    await carillon.queue('timeout', { timeout: '2s' });
    const frozen = await start('freeze', 'key');

    await start('', 'key');

    assert.equal(isAlive(frozen.pid), false);
    await untilDead(frozen.helper);
    assert.equal(isAlive(otherRun.helper), true);
    assert.deepEqual(await outcomesOf(frozen), ['timed-out']);
    assert.match((await attemptsOf(frozen))[0]?.output ?? '', /^working\n.*did not stop in time/);
    process.kill(otherRun.pid, 'SIGUSR2');
    assert.equal(await queue.result(otherRun.id), otherRun.pid);
  });

  test('progress, output, cancellation and snoozing cross the process boundary', async () => {
    const { queue, start } = await setup('cancel', {});
    const run = await start('wait');
    await until('progress', async () => /40 ?%.*busy/.exec((await node.cli('run', 'show', run.id)).out) ?? undefined);

    await queue.cancel(run.id);

    assert.deepEqual(await outcomesOf(run), ['cancelled']);
    assert.deepEqual(await outcomesOf(await start('snooze')), ['cancelled', 'succeeded']);
    assert.match((await attemptsOf(await start('flood')))[0]?.output ?? '', /line 49999\nline 50000\n$/);
    assert.equal(await queue.run({ how: '' }), run.pid);
  });

  test('a worker process crash fails the attempt with a stack trace if it ran alone, and marks all attempts as lost if several ran', async () => {
    const { start } = await setup('crash', { fields: 'slots: 2', flags: ['--processes=1'] });

    const [failed, retried] = await attemptsOf(await start('crash'));
    const concurrentRuns = [await start('wait'), await start('crash')];

    assert.deepEqual([failed?.reason, retried?.outcome], ['its process exited with status 1', 'succeeded']);
    assert.match(failed?.output ?? '', /Error: stray\n +at /);
    for (const run of concurrentRuns) assert.deepEqual(await outcomesOf(run), ['lost', 'succeeded']);
  });

  test('killing a worker process returns the other runs in that process to the queue', async () => {
    const { queue, start } = await setup('shared', {
      fields: 'slots: 2',
      flags: ['--processes=1'],
      options: { grace: '1s' },
    });
    const [otherRun, frozen] = [await start('wait'), await start('freeze')];

    await queue.cancel(frozen.id);

    assert.deepEqual(
      [await outcomesOf(frozen), await outcomesOf(otherRun)],
      [['cancelled'], ['cancelled', 'succeeded']],
    );
  });

  test('a thrown error is printed, and crashed and killed handlers reach the hook even if it fails', async () => {
    const hook = "console.log('hook', run.run, error.code, run.payload.how); throw new Error('tracker down');";
    await writeFile(join(cwd, 'tracker.mjs'), `export default async (error, run) => { ${hook} };`);
    const { queue, start, printed } = await setup('hook', {
      flags: ['--on-crash=tracker.mjs'],
      options: { retries: 0, grace: '100ms' },
    });

    const [thrown, crashed, frozen] = [await start('throw'), await start('crash'), await start('freeze')];
    await queue.cancel(frozen.id);

    await printed(`attempt 1 of run ${thrown.id} of hook failed: Error: no such customer\n +at `);
    await printed(`hook ${crashed.id} process-crashed crash`);
    await printed(`hook ${frozen.id} process-killed freeze`);
    await printed('--on-crash failed: Error: tracker down');
    await untilDead(crashed.helper);
  });

  for (const victim of ['child', 'supervisor'])
    test(`when a ${victim} is killed, the log lists the detached programs that die with it, and a way to start one that survives`, async () => {
      const { queue, start, printed, child } = await setup(`detached-${victim}`, { options: { grace: '100ms' } });
      const [{ helper }] = [await start('export'), await start('daemon')];
      const daemon = Number((await printed('daemon (\\d+)'))[1]);
      cleanups.push(() => isAlive(daemon) && process.kill(daemon));
      const frozen = await start('freeze');

      if (victim === 'child') await queue.cancel(frozen.id);
      else child.kill('SIGKILL');

      const [, programs = ''] = await printed(
        `killed the detached programs of process ${frozen.pid}: (.*)\\. To .* env -u CARILLON_HANDLER_PROCESS setsid --fork`,
      );
      assert.deepEqual(new Set(programs.split(', ')), new Set([`${helper} (sleep)`, `${frozen.helper} (sleep)`]));
      await Promise.all([helper, frozen.pid].map(untilDead));
      assert.equal(isAlive(daemon), true);
    });

  test('stallTimeout kills a frozen process whose run has no timeout', async () => {
    const { start } = await setup('blocked', { fields: "stallTimeout: '2s'" });

    assert.deepEqual(await outcomesOf(await start('freeze')), ['failed', 'succeeded']);
  });

  test('worker processes are recycled at their run count or memory limit, after the `onExit` hook has run', async () => {
    const fields = "onExit: async () => console.log('flushed', process.pid)";
    const { queue, printed } = await setup('recycle', { fields, flags: ['--max-runs=2', '--max-memory=190MB'] });
    const pids: number[] = [];

    for (const how of ['', '', 'leak', '']) pids.push(await queue.run({ how }));

    assert.deepEqual(
      pids.map((pid) => pids.indexOf(pid)),
      [0, 0, 2, 3],
    );
    for (const pid of pids.slice(1, 3)) await Promise.all([printed(`flushed ${pid}`), untilDead(pid)]);
  });

  test('SIGTERM to all processes lets a run finish, and requeues a run that outlasts the shutdown timeout', async () => {
    const { queue, start, child, printed, ended } = await setup('term', {
      flags: ['--processes=2', '--shutdown-timeout=3s'],
    });
    const [quick, frozen] = [await start('signal'), await start('freeze')];

    for (const pid of [child.pid as number, quick.pid, frozen.pid]) process.kill(pid, 'SIGTERM');
    await printed('shutting down');
    process.kill(quick.pid, 'SIGUSR2');

    assert.deepEqual([(await ended).status, isAlive(quick.pid), isAlive(frozen.pid)], [0, false, false]);
    queue.work(() => 0);
    assert.deepEqual([await outcomesOf(quick), await outcomesOf(frozen)], [['succeeded'], ['cancelled', 'succeeded']]);
  });

  test('in a child process, no error is final once the attempt is handed back', async () => {
    const { start, child, ended } = await setup('final', {
      flags: ['--processes=1', '--shutdown-timeout=1ms'],
      options: { retries: 0 },
      fields: `middleware: [{ async handle(run, next) {
        const { isFinalFailure } = await import('@carillon/client');
        const print = (error) => console.log('final:', isFinalFailure(error, run));
        print(new Error('no'));
        await next().catch(print);
      } }]`,
    });
    await start('wait');

    child.kill('SIGTERM');

    assert.deepEqual((await ended).output.match(/final: (true|false)/g), ['final: true', 'final: false']);
  });

  test('a killed supervisor leaves no process behind, not even a frozen one', async () => {
    const { start, child } = await setup('orphans', { fields: 'slots: 2' });
    const [frozen, idle] = [await start('freeze'), await start('')];

    child.kill('SIGKILL');

    await Promise.all([frozen.pid, frozen.helper, idle.pid].map(untilDead));
  });

  test("a CommonJS worker module can define several queues, and middleware that sees a run's headers, timeout and retries", async () => {
    const [, second] = [await carillon.queue('first'), await carillon.queue('second')];
    await writeFile(
      join(cwd, 'common.cjs'),
      `exports.default = {
        queues: ['first', 'second'].map((queue) => ({ queue, handler: () => queue })),
        middleware: [{ handle: async (run, next) => [await next(), run.headers, run.timeout, run.retries, run.isLastAttempt] }],
      };`,
    );
    launch(COMMAND, 'common.cjs');

    const result = await second.run(null, { headers: { tenant: 'a' }, attempt_timeout: '1m', retries: 0 });

    assert.deepEqual(result, ['second', { tenant: 'a' }, 60_000, 0, true]);
  });

  test('the worker command serves only the types of its module, and prints warnings', async () => {
    const queue = await carillon.queue('typed');
    await writeFile(
      join(cwd, 'typed.mjs'),
      `import { createClient } from '@carillon/client';
      const handler = (_, { type, retriesUsed, enqueuedAt, progress }) => {
        progress('half');
        return [type, retriesUsed, enqueuedAt instanceof Date];
      };
      export default { queues: [createClient().getQueue('typed').types({ a: { handler } }).queueHandler()] };`,
    );
    await queue.enqueue(null, { type: 'b' });
    const { printed } = launch(COMMAND, 'typed.mjs');

    const result = await queue.run(null, { type: 'a' });

    assert.deepEqual([result, (await queue.counts()).waiting], [['a', 0, true], 1]);
    await printed('a handler of typed: progress.* takes a number');
  });

  test('the worker command exits on invalid arguments, on a broken module, and when the server rejects the worker', async () => {
    await writeFile(join(cwd, 'enum.mts'), "import './other'; enum Kind { Mail }");
    for (const [{ ended }, status, message] of [
      [launch(COMMAND, 'missing.js'), 2, /missing.js: no such file/],
      [launch(COMMAND, 'enum.mts'), 1, /npm install tsx/],
      [await setup('hookless', { flags: ['--on-crash=hookless.mjs'] }), 1, /hookless.mjs must be a function/],
      [await setup('broken', { fields: 'slots: undeclared' }), 1, /undeclared is not defined.*cannot load broken.mjs/s],
      [await setup('rejected', { fields: "name: 'two words'" }), 1, /has stopped.*name/],
    ] as const) {
      assert.equal((await ended).status, status);
      assert.match((await ended).output, message);
    }
  });
});

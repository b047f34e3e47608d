import assert from 'node:assert/strict';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { after } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import type { AttemptSpec, Ending } from '../../../src/executors/executor.ts';
import { withInput } from '../../../src/jobs/values/raw-input.ts';
import { until } from '../../helpers/dev-node.ts';
import { callOf, fixtures, LONG_TIMEOUT, newFunctions, run, taskOf, textOf } from '../running.ts';

const functions = newFunctions();
const markerDirectory = mkdtempSync(join(tmpdir(), 'carillon-marks-'));
/** The directory for modules that the tests generate. */
const directory = mkdtempSync(join(tmpdir(), 'carillon-functions-'));
const tempFunctions = newFunctions({ directory });
after(async () => {
  await Promise.all([functions.close(), tempFunctions.close()]);
  for (const folder of [markerDirectory, directory]) rmSync(folder, { recursive: true });
});

/** Starts a function, and waits for the file that it creates once it is running. */
async function startAndWait(exportName: string): Promise<{ task: AttemptSpec; ended: Promise<Ending> }> {
  const markerFile = join(markerDirectory, `${readdirSync(markerDirectory).length}`);
  const task = callOf(exportName, { input: markerFile });
  const ended = run(functions, task);
  await waitForFile(markerFile);
  return { task, ended };
}

async function waitForFile(file: string): Promise<void> {
  while (!existsSync(file)) await setTimeout(5);
}

test('a function gets its input and context, and what it returns is the result', async () => {
  const task = callOf('greet', { input: { name: 'bell' } });

  const attemptResult = await run(functions, task);

  assert.equal(attemptResult.outcome, 'succeeded');
  assert.deepEqual(JSON.parse(attemptResult.result ?? ''), {
    hello: { name: 'bell' },
    attempt: 1,
    fence: 7,
    run: task.run,
  });
});

test('a function receives the details of its workflow run and of the batch that triggered it', async () => {
  const workflow = {
    id: 'w',
    logicalTime: '2026-11-30T23:30:00.000Z',
    logicalDate: '2026-12-01',
    inputs: { a: '1.10' },
  };
  const batch = { id: 'm1', job: 'resize', runs: 10, succeeded: 4, failed: 3, cancelled: 2, missed: 1, refused: 5 };

  const attemptResult = await run(functions, { ...callOf('origin'), workflow, batch });

  assert.deepEqual(JSON.parse(attemptResult.result ?? ''), { workflow, batch });
});

test('a function can read its input as text, which keeps the precision of large numbers', async () => {
  const text = '{"id":12345678901234567890}';
  writeFileSync(join(directory, 'exact.mjs'), 'export default (_input, { inputText }) => inputText;');

  const attemptResult = await run(
    tempFunctions,
    taskOf({ ...withInput({}, JSON.parse(text), text), module: 'exact.mjs' }),
  );

  assert.equal(attemptResult.result, JSON.stringify(text));
});

test('without `export` the default export is called', async () => {
  const attemptResult = await run(functions, taskOf({ module: 'greeting.js', input: 1 }));

  assert.equal(attemptResult.result, '{"hello":1}');
});

test('a function that returns nothing succeeds without a result', async () => {
  const attemptResult = await run(functions, callOf('noop'));

  assert.deepEqual([attemptResult.outcome, attemptResult.result, attemptResult.outputBytes], ['succeeded', null, 0]);
});

test('a function that posts to parentPort does not disturb concurrent calls', async () => {
  const concurrent = await startAndWait('untilAborted');

  const attemptResult = await run(functions, callOf('postToParent'));
  functions.cancel(concurrent.task.execution, 0);

  assert.deepEqual([attemptResult.outcome, (await concurrent.ended).outcome], ['succeeded', 'cancelled']);
});

test('a function that closes parentPort still succeeds and keeps its output', async () => {
  const attemptResult = await run(functions, callOf('closeParentPort'));

  assert.deepEqual([attemptResult.outcome, textOf(attemptResult)], ['succeeded', 'still heard\n']);
});

const failures: readonly { readonly name: string; readonly reason: string; readonly text: RegExp }[] = [
  { name: 'fail', reason: 'error', text: /Error: this went wrong\n.*at fail/s },
  { name: 'failWithText', reason: 'error', text: /just text/ },
  { name: 'missing', reason: 'error', text: /module sample\.js exports no function named missing/ },
  { name: 'exit', reason: 'thread failed', text: /exited with code: 5/ },
  { name: 'rejectLater', reason: 'thread failed', text: /nobody listens/ },
];
for (const { name, reason, text } of failures) {
  test(`a faulty function fails with an explanation: ${name}`, async () => {
    const attemptResult = await run(functions, callOf(name));

    assert.deepEqual([attemptResult.outcome, attemptResult.reason, attemptResult.result], ['failed', reason, null]);
    assert.match(textOf(attemptResult), text);
  });
}

const unstorableResults: readonly {
  readonly name: string;
  readonly input?: number;
  readonly reason: string;
  readonly warning: RegExp;
}[] = [
  { name: 'big', reason: 'result too large', warning: /it has 1100002 bytes of JSON, at most 1048576 are kept/ },
  { name: 'nest', input: 33, reason: 'result too deep', warning: /it is nested 33 levels deep, at most 32 are kept/ },
  {
    name: 'nest',
    input: 3_000,
    reason: 'result too deep',
    warning: /it is nested 3000 levels deep, at most 32 are kept/,
  },
  { name: 'bigInteger', reason: 'result not JSON', warning: /BigInt/ },
  { name: 'returnMap', reason: 'result not JSON', warning: /the Map in result.totals has no JSON form/ },
  { name: 'cycle', reason: 'result not JSON', warning: /circular/ },
  { name: 'returnFunction', reason: 'result not JSON', warning: /it has no JSON form/ },
];
for (const { name, input = 0, reason, warning } of unstorableResults) {
  test(`a function whose result cannot be stored succeeds without it: ${name} ${input}`, async () => {
    const attemptResult = await run(functions, callOf(name, { input }));

    assert.deepEqual([attemptResult.outcome, attemptResult.reason, attemptResult.result], ['succeeded', reason, null]);
    assert.match(textOf(attemptResult), /^carillon: the result is left out: /);
    assert.match(textOf(attemptResult), warning);
  });
}

test('a result nested 32 levels deep is kept', async () => {
  const attemptResult = await run(functions, callOf('nest', { input: 32 }));

  assert.match(attemptResult.result ?? '', /^\{"value":\[\{"value":/);
  assert.deepEqual([attemptResult.reason, textOf(attemptResult)], ['', '']);
});

test('a function that calls process.exit(0) succeeds and keeps its output', async () => {
  const attemptResult = await run(functions, callOf('exit', { input: 0 }));

  assert.deepEqual([attemptResult.outcome, attemptResult.reason], ['succeeded', '']);
  assert.equal(textOf(attemptResult), `${'done\n'.repeat(1_000)}`);
});

test("a function's `log`, `console` and stdout writes appear in the run's output in order", async () => {
  const attemptResult = await run(functions, callOf('talk'));

  assert.equal(textOf(attemptResult), 'one { two: 2 }\nthree\nfour\nfive\n');
});

test('long output is truncated to its tail, and its full size is reported', async () => {
  const attemptResult = await run(functions, callOf('talkMuch', { input: 10_000 }));

  assert.equal(attemptResult.outputBytes, 1_000_000);
  assert.equal(attemptResult.output.length, 256_000);
});

test('a function that loops for ever ends at its time limit, and its output is kept', async () => {
  // Thread startup time varies, so double the limit until the function gets to run.
  let attemptResult: Ending;
  let limitMs = 100;
  do {
    limitMs *= 2;
    attemptResult = await run(functions, callOf('loop', { timeout: `${limitMs}ms` }));
  } while (attemptResult.outputBytes === 0 && limitMs < 10_000);

  assert.equal(attemptResult.outcome, 'timed-out');
  assert.equal(textOf(attemptResult), 'looping\nfor ever\n');
});

test("cancellation aborts the function's signal, and discards its return value", async () => {
  const { task, ended } = await startAndWait('untilAborted');

  functions.cancel(task.execution, 10_000);
  const attemptResult = await ended;

  assert.deepEqual([attemptResult.outcome, attemptResult.result], ['cancelled', null]);
  assert.equal(textOf(attemptResult), 'waiting\naborted\n');
});

test('a function cancelled while its module is loading is never called', async () => {
  const module = `
    import { existsSync, writeFileSync } from 'node:fs';
    import { setTimeout } from 'node:timers/promises';
    writeFileSync('${directory}/loads', '');
    while (!existsSync('${directory}/go-on')) await setTimeout(5);
    export const called = () => console.log('called');`;
  writeFileSync(join(directory, 'slow.mjs'), module);
  const task = taskOf({ module: 'slow.mjs', export: 'called' });
  const completion = run(tempFunctions, task);
  await waitForFile(join(directory, 'loads'));

  tempFunctions.cancel(task.execution, 10_000);
  // The host handles messages in order, so this response means that it has seen the cancel.
  await run(tempFunctions, taskOf({ module: 'nothing.mjs' }));
  writeFileSync(join(directory, 'go-on'), '');
  const attemptResult = await completion;

  assert.deepEqual([attemptResult.outcome, textOf(attemptResult)], ['cancelled', '']);
});

test('a function call that may be retried on another node is terminated when its node stalls', async () => {
  const executor = newFunctions();
  executor.keptUntil(performance.now() + 2_000);

  const attemptResult = await run(executor, { ...callOf('untilAborted'), isTriedAgain: true });
  await executor.close();

  assert.deepEqual([attemptResult.outcome, attemptResult.reason], ['cancelled', 'the node was silent for too long']);
});

test('cancellation terminates the thread of a function that ignores its signal', async () => {
  const { task, ended } = await startAndWait('loop');

  functions.cancel(task.execution, 50);

  assert.equal((await ended).outcome, 'cancelled');
});

const invalidConfigs: readonly { readonly config: Readonly<Record<string, string>>; readonly text: RegExp }[] = [
  { config: {}, text: /the function executor needs it/ },
  { config: { module: 'nothing.js' }, text: /there is no module nothing\.js/ },
  { config: { module: '../running.js' }, text: /module \.\.\/running\.js is outside the functions directory/ },
  { config: { module: '/etc/hostname' }, text: /is outside the functions directory/ },
  { config: { module: '.' }, text: /is outside/ },
  { config: { module: 'sample.js', timeout: 'soon' }, text: /timeout "soon"/ },
  { config: { module: 'sample.js', mem_limit: 'much' }, text: /mem_limit "much"/ },
];
for (const { config, text } of invalidConfigs) {
  test(`invalid options fail the attempt with an explanation: ${JSON.stringify(config)}`, async () => {
    const attemptResult = await run(functions, taskOf(config));

    assert.deepEqual([attemptResult.outcome, attemptResult.reason], ['failed', 'bad configuration']);
    assert.match(textOf(attemptResult), text);
  });
}

test('a symlink that points outside the functions directory is rejected', async () => {
  symlinkSync(join(fixtures, 'sample.js'), join(directory, 'link.js'));

  const attemptResult = await run(tempFunctions, taskOf({ module: 'link.js' }));

  assert.match(textOf(attemptResult), /is outside the functions directory/);
});

test('repointing a symlinked functions directory loads the new code, including its imports', async () => {
  const link = join(directory, 'current');
  const deploy = (version: string) => {
    const folder = join(directory, version);
    mkdirSync(folder);
    writeFileSync(join(folder, 'job.mjs'), "import { version } from './version.mjs'; export default () => version;");
    writeFileSync(join(folder, 'version.mjs'), `export const version = '${version}';`);
    symlinkSync(folder, `${link}-new`);
    renameSync(`${link}-new`, link);
  };
  deploy('v1');
  const executor = newFunctions({ directory: link, threadsMax: 1 });
  const runJob = async () => (await run(executor, taskOf({ module: 'job.mjs' }))).result;
  assert.equal(await runJob(), '"v1"');

  deploy('v2');
  const result = await until('the new version runs', async () => {
    const found = await runJob();
    return found === '"v1"' ? undefined : found;
  });
  await executor.close();

  assert.equal(result, '"v2"');
});

test('without a functions directory, a call fails and suggests --functions-dir', async () => {
  const executor = newFunctions({ directory: '' });

  const attemptResult = await run(executor, callOf('noop'));

  assert.match(textOf(attemptResult), /no functions directory: start it with --functions-dir/);
  assert.equal(executor.pid, undefined, 'no process was started');
});

test('a module with a syntax error fails the attempt', async () => {
  writeFileSync(join(directory, 'broken.mjs'), 'export default function (');

  const attemptResult = await run(tempFunctions, taskOf({ module: 'broken.mjs' }));

  assert.equal(attemptResult.outcome, 'failed');
  assert.match(textOf(attemptResult), /SyntaxError/);
});

test('allocating Buffers beyond mem_limit terminates only the offending thread', async () => {
  const bystander = await startAndWait('untilAborted');

  // Stay below the limit of the whole process, however late the memory check runs.
  const attemptResult = await run(
    functions,
    callOf('hoard', { input: 400, mem_limit: '100MB', timeout: LONG_TIMEOUT }),
  );
  functions.cancel(bystander.task.execution, 5_000);

  assert.deepEqual([attemptResult.outcome, attemptResult.reason], ['failed', 'memory limit']);
  assert.equal(textOf(await bystander.ended), 'waiting\naborted\n');
});

test('a function that allocates Buffers without yielding is terminated when the process exceeds its resident memory limit', async () => {
  const executor = newFunctions({ residentBytesMax: 300 * 1024 * 1024 });
  await run(executor, callOf('noop'));

  // With the baseline, this exceeds the host's limit, but not the limit at which the node kills the whole host.
  const attemptResult = await run(executor, callOf('hoardBusily', { input: 300, timeout: LONG_TIMEOUT }));
  const next = await run(executor, callOf('noop'));
  await executor.close();

  assert.deepEqual([attemptResult.outcome, attemptResult.reason], ['failed', 'memory limit']);
  assert.equal(next.outcome, 'succeeded');
});

test('memory still held by a terminating thread is not blamed on another call', async () => {
  const executor = newFunctions({ residentBytesMax: 180 * 1024 * 1024 });
  await run(executor, callOf('noop'));

  const attemptResult = await run(executor, callOf('stretch'));
  const next = await run(executor, callOf('untilAborted', { timeout: '600ms' }));
  await executor.close();

  assert.deepEqual([attemptResult.reason, next.reason], ['memory limit', 'time limit of 600 ms']);
});

test('exhausting the heap fails the call with the reason `memory limit`', async () => {
  const executor = newFunctions({ callBytesMax: 32 * 1024 * 1024 });

  const attemptResult = await run(executor, callOf('hoardObjects', { timeout: LONG_TIMEOUT }));
  await executor.close();

  assert.deepEqual([attemptResult.outcome, attemptResult.reason], ['failed', 'memory limit']);
});

test("a function's heap may grow up to the call's memory limit", async () => {
  const executor = newFunctions({ callBytesMax: 128 * 1024 * 1024 });

  const attemptResult = await run(executor, callOf('holdHeap', { input: 100, timeout: LONG_TIMEOUT }));
  await executor.close();

  assert.deepEqual([attemptResult.outcome, attemptResult.reason], ['succeeded', '']);
});

test('16 concurrent pbkdf2 calls all complete', async () => {
  const results = await Promise.all(
    Array.from({ length: 16 }, () => run(functions, callOf('hash', { input: 20_000 }))),
  );

  assert.deepEqual(new Set(results.map((attemptResult) => attemptResult.result)), new Set(['64']));
});

test('a crash of the host process fails the running function calls, and the next call starts a new host process', async () => {
  const executor = newFunctions();
  const bystander = run(executor, callOf('untilAborted'));

  const attemptResult = await run(executor, callOf('crash'));
  const bystanderResult = await bystander;
  const next = await run(executor, callOf('noop'));
  await executor.close();

  assert.equal(attemptResult.reason, 'run host died');
  assert.equal(bystanderResult.reason, 'run host died');
  assert.equal(next.outcome, 'succeeded');
});

test('a function can fail with a custom reason, and prevent or delay its retry', async () => {
  writeFileSync(
    join(directory, 'fail.mjs'),
    `export default ({ reason, options }, { fail }) => fail(reason, options);`,
  );
  const failWith = async (options: Readonly<Record<string, string | boolean>>) => {
    const input = { reason: 'no such customer', options };
    const attemptResult = await run(tempFunctions, taskOf({ module: 'fail.mjs', input }));
    return [
      attemptResult.outcome,
      attemptResult.reason,
      attemptResult.retryInMs,
      textOf(attemptResult).split('\n', 1)[0],
    ];
  };

  assert.deepEqual(await failWith({}), ['failed', 'no such customer', undefined, 'no such customer']);
  assert.deepEqual(await failWith({ retry: false }), ['failed', 'no such customer', null, 'no such customer']);
  assert.deepEqual(await failWith({ retry: '5m' }), ['failed', 'no such customer', 300_000, 'no such customer']);
  const invalidRetryError = 'TypeError: fail(): retry must be false, or a duration such as 5m, not "soon"';
  assert.deepEqual(await failWith({ retry: 'soon' }), ['failed', 'error', undefined, invalidRetryError]);
});

test('a function can postpone its run with `snooze`', async () => {
  writeFileSync(join(directory, 'snooze.mjs'), 'export default (delay, { snooze }) => snooze(delay);');

  const snoozed = await run(tempFunctions, taskOf({ module: 'snooze.mjs', input: '5m' }));
  const invalidDelay = await run(tempFunctions, taskOf({ module: 'snooze.mjs', input: 'soon' }));

  assert.deepEqual([snoozed.excuse, snoozed.retryInMs, invalidDelay.excuse], ['snooze', 300_000, undefined]);
  assert.match(textOf(invalidDelay), /the delay must be a duration such as 5m/);
});

test('a failed function keeps the progress that it reported last', async () => {
  const source = "export default (_input, { progress }) => { progress(60, 'rows'); throw new Error('bad row'); };";
  writeFileSync(join(directory, 'last-progress.mjs'), source);

  const { progress } = await run(tempFunctions, taskOf({ module: 'last-progress.mjs' }));

  assert.deepEqual(progress, { percent: 60, text: 'rows' });
});

test("a running function's progress can be read", async () => {
  writeFileSync(
    join(directory, 'progress.mjs'),
    `export default (_input, { progress, signal }) => {
      progress(10, 'begins');
      progress(40.4, 'table orders');
      return new Promise((resolve) => signal.addEventListener('abort', resolve));
    };`,
  );
  const task = taskOf({ module: 'progress.mjs' });
  const completion = run(tempFunctions, task);
  const readProgress = () =>
    new Promise<unknown>((resolve) => {
      const request = { execution: task.execution, from: 0, bytesMax: 0, waitMs: 0 };
      tempFunctions.read(request, (part) => resolve(part?.progress));
    });

  const reported = await until('the function has reported progress', readProgress);

  assert.deepEqual(reported, { percent: 40, text: 'table orders' });
  tempFunctions.cancel(task.execution, 1_000);
  await completion;
});

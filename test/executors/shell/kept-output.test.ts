/** Output that is kept beyond its tail, or split into stdout and stderr. Uses real processes and files. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, utimesSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { silentLog } from '../../../src/base/telemetry.ts';
import type { AttemptSpec, OutputPart } from '../../../src/executors/executor.ts';
import { ShellExecutor } from '../../../src/executors/shell/shell-executor.ts';
import { KeptOutputs } from '../../../src/executors/shell/system-kept-outputs.ts';
import type { StreamName } from '../../../src/executors/streams.ts';
import { until } from '../../helpers/dev-node.ts';
import { run, taskOf, textOf } from '../running.ts';
import { shellConfig } from './shell-world.ts';

const directory = mkdtempSync(join(tmpdir(), 'carillon-kept-'));
const outputDirectory = join(directory, 'kept');
const shells: ShellExecutor[] = [];
after(async () => {
  for (const shell of shells) await shell.close();
  rmSync(directory, { recursive: true });
});

function newShell(): ShellExecutor {
  const shell = new ShellExecutor({
    environment: process.env,
    inheritEnvironment: false,
    log: silentLog,
    outputDirectory,
  });
  shells.push(shell);
  return shell;
}

function readPart(shell: ShellExecutor, { execution }: AttemptSpec, from: number): Promise<OutputPart | null> {
  return new Promise((resolve) => shell.read({ execution, from, bytesMax: 64 * 1024, waitMs: 0 }, resolve));
}

/** Reads all kept output from an offset, and returns it with the offset at which it starts. */
async function readAll(shell: ShellExecutor, task: AttemptSpec, from = 0) {
  const parts: OutputPart[] = [];
  for (let offset = from; ;) {
    const part = await readPart(shell, task, offset);
    if (part === null) break;
    parts.push(part);
    offset = part.from + part.bytes.length;
  }
  return { begin: parts[0]?.from, text: Buffer.concat(parts.map((part) => part.bytes)).toString() };
}

const NUMBERS = Array.from({ length: 400_000 }, (_, index) => `${index + 1}\n`).join('');

test('exactly keep_output bytes are kept on the node, and survive its restart', async () => {
  const shell = newShell();
  const task = taskOf(shellConfig('seq 400000'), { keepOutputBytes: 2_000_000 });

  const result = await run(shell, task);
  const storedOutput = await readAll(shell, task);
  const restartedShell = newShell();
  await restartedShell.resume();
  const afterRestart = await until('the restarted executor finds the output', async () => {
    const found = await readAll(restartedShell, task, NUMBERS.length - 100);
    return found.begin === undefined ? undefined : found;
  });

  assert.equal(textOf(result), NUMBERS.slice(-256_000));
  assert.equal(storedOutput.begin, NUMBERS.length - 2_000_000);
  assert.ok(storedOutput.text === NUMBERS.slice(-2_000_000));
  assert.equal(afterRestart.text, NUMBERS.slice(-100));
});

test("a running job's kept output can be read from the beginning", async () => {
  const shell = newShell();
  const task = taskOf(shellConfig('seq 400000; sleep 600'), { keepOutputBytes: 64_000_000 });
  const completion = run(shell, task);
  await until('all output is written', async () => {
    const part = await readPart(shell, task, 0);
    return part?.writtenBytes !== undefined && part.writtenBytes >= NUMBERS.length ? true : undefined;
  });

  let text = '';
  while (text.length < NUMBERS.length) {
    const part = await readPart(shell, task, text.length);
    assert.equal(part?.from, text.length);
    text += Buffer.from(part.bytes).toString();
  }
  shell.cancel(task.execution, 0);
  await completion;

  assert.ok(text.startsWith(NUMBERS));
});

test('stdout and stderr are labelled in write order, without splitting a character', async () => {
  const shell = newShell();
  // One FIFO per step, since a writer that has not closed yet would let the next reader through.
  const gates = [0, 1, 2].map((position) => join(directory, `gate-${position}`));
  execFileSync('mkfifo', gates);
  const writes = ["printf 'gr\\303'", 'echo oops >&2', "printf '\\274n\\n'", 'echo again >&2'];
  const task = taskOf(
    shellConfig(
      writes
        .flatMap((write, position) => (position === 0 ? write : [`read -r _ < ${gates[position - 1]}`, write]))
        .join('; '),
    ),
    { isSplit: true },
  );

  const completion = run(shell, task);
  // A partial UTF-8 sequence is buffered until it is complete.
  for (const [position, writtenBytes] of [2, 7, 11].entries()) {
    await until('the last write was read', async () => {
      const part = await readPart(shell, task, 0);
      return part?.writtenBytes === writtenBytes ? true : undefined;
    });
    await writeFile(gates[position] ?? '', 'on\n');
  }
  const result = await completion;
  const part = await readPart(shell, task, 0);

  assert.equal(textOf(result), 'groops\nün\nagain\n');
  const streams: readonly (readonly [number, StreamName])[] = [
    [0, 'out'],
    [2, 'err'],
    [7, 'out'],
    [11, 'err'],
  ];
  assert.deepEqual(part?.streams, streams);
  assert.equal(Buffer.from(part?.bytes ?? []).toString(), textOf(result));
});

test('a job with keep_output 0 stores no output', async () => {
  const shell = newShell();
  const task = taskOf(shellConfig('echo secret'), { keepOutputBytes: 0, outputBytesMax: 0 });

  const result = await run(shell, task);

  assert.deepEqual([textOf(result), result.outputBytes], ['', 7]);
  assert.equal(await readPart(shell, task, 0), null);
});

test('old output from before a restart is removed after an hour, unless its attempt is still running', async (context) => {
  context.mock.timers.enable({ apis: ['setInterval'] });
  const oldDirectory = mkdtempSync(join(tmpdir(), 'carillon-kept-'));
  const longAgo = new Date(Date.now() - 8 * 24 * 3_600_000);
  for (const execution of ['ended', 'running']) {
    const file = join(oldDirectory, execution, '0'.repeat(15));
    mkdirSync(join(oldDirectory, execution));
    await writeFile(file, 'text');
    utimesSync(file, longAgo, longAgo);
  }
  const outputStore = new KeptOutputs(oldDirectory);

  await outputStore.takeOver(new Set(['running']));
  assert.notEqual(await outputStore.read({ execution: 'ended', from: 0, bytesMax: 4, waitMs: 0 }), null);
  context.mock.timers.tick(3_600_000);

  await until('the old output is removed', async () => !existsSync(join(oldDirectory, 'ended')) || undefined);
  assert.ok(existsSync(join(oldDirectory, 'running', '0'.repeat(15))));
  outputStore.close();
  rmSync(oldDirectory, { recursive: true });
});

/** Options, limits and termination in the shell executor, independent of the launcher. Uses real processes. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { describe } from 'node:test';
import type { Ending } from '../../../src/executors/executor.ts';
import type { Json } from '../../../src/jobs/job.ts';
import { DEFAULT_RETRY } from '../../../src/jobs/runs/retry.ts';
import { LONG_TIMEOUT, newShell, run, taskOf, textOf } from '../running.ts';
import { ShellWorld, shellConfig } from './shell-world.ts';

const world = new ShellWorld();
const { shell, directory } = world;

test('alternating short and long commands in parallel each run exactly once', async () => {
  const markers = join(directory, 'marks');
  const runSequence = async (number: number): Promise<void> => {
    for (let round = 0; round < 60; round += 1) {
      const longCommand = `: ${'x'.repeat(100 + (round % 7) * 60)}\n\necho ${number}-${round} >> ${markers}`;
      for (const command of ['true', longCommand]) {
        const result = await run(shell, taskOf(shellConfig(command)));
        assert.equal(result.outcome, 'succeeded', `${result.reason}: ${textOf(result)}`);
      }
    }
  };

  await Promise.all([1, 2, 3].map(runSequence));

  const written = readFileSync(markers, 'utf8').trim().split('\n');
  assert.equal(written.length, 180);
  assert.equal(new Set(written).size, 180);
});

const invalidConfigs: readonly { readonly config: Readonly<Record<string, Json>>; readonly text: RegExp }[] = [
  { config: {}, text: /the shell executor needs it/ },
  { config: { command: '  ' }, text: /the shell executor needs it/ },
  { config: { command: `echo 'open` }, text: /quote or backslash is left open/ },
  { config: { command: 'true', timeout: 'soon' }, text: /timeout "soon": .*a duration/ },
  { config: { command: 'true', timeout: '-1s' }, text: /timeout "-1s": .*a duration/ },
  { config: { command: 'true', mem_limit: 'much' }, text: /mem_limit "much": .*a size/ },
  { config: { command: 'true', env: 'A' }, text: /env "A": .*NAME=value/ },
  { config: { command: 'true', payload: '%' }, text: /payload "%": is not base64/ },
  { config: { command: 'true', su: 'nobody-at-all' }, text: /su nobody-at-all: / },
  { config: { command: 'true', cwd: '/no/such/place' }, text: /no such file or directory/ },
];
for (const { config, text } of invalidConfigs) {
  test(`invalid options fail the attempt with an explanation: ${JSON.stringify(config)}`, async () => {
    const result = await run(shell, taskOf(config));

    assert.equal(result.outcome, 'failed');
    assert.match(textOf(result), text);
  });
}

test('a process that ignores SIGTERM is killed after the grace period', async () => {
  const { task, ended } = await world.start(
    (fifo) => `trap '' TERM; echo ready > ${fifo}; while :; do sleep 0.05; done`,
  );

  shell.cancel(task.execution, 100);
  const result = await ended;

  assert.deepEqual([result.outcome, result.signal], ['cancelled', 'SIGKILL']);
});

test('a second cancel with a longer grace period does not postpone the kill', async () => {
  const { task, ended } = await world.start(
    (fifo) => `trap '' TERM; echo ready > ${fifo}; while :; do sleep 0.05; done`,
  );

  shell.cancel(task.execution, 100);
  shell.cancel(task.execution, 600_000);
  const result = await ended;

  assert.deepEqual([result.outcome, result.signal], ['cancelled', 'SIGKILL']);
});

test('a command over the OS size limit fails with an explanation', async () => {
  const result = await run(shell, taskOf(shellConfig(`: ${'x'.repeat(200_000)}`)));

  assert.equal(result.outcome, 'failed');
  assert.match(textOf(result), /^shell: .*has 200002 bytes in one piece; allowed: at most 131071 bytes/);
});

test('long output is truncated to its tail, and its full size is reported', async () => {
  const command = `head -c 5000000 /dev/zero | tr '\\0' x; echo end`;

  const result = await run(shell, taskOf(shellConfig(command)));

  assert.equal(result.outputBytes, 5_000_004);
  assert.equal(result.output.length, 256_000);
  assert.equal(textOf(result).slice(-5), 'xend\n');
});

test('a job with endless output times out, and keeps only the end of its output', async () => {
  const result = await world.runUntilTimeout('yes', ({ outputBytes }) => outputBytes > 256_000);

  assert.equal(result.outcome, 'timed-out');
  assert.equal(result.output.length, 256_000);
  assert.ok(result.outputBytes > 256_000);
});

test('2,000 forks are stopped by the limit on processes', async () => {
  const command = 'i=0; while [ $i -lt 2000 ]; do sleep 300 & i=$((i+1)); done; wait';

  const result = await run(shell, taskOf(shellConfig(command, { timeout: LONG_TIMEOUT })));

  assert.equal(result.outcome, 'failed');
  assert.equal(result.reason, 'process limit');
});

test('a job that exceeds mem_limit is killed', async () => {
  // Stop at 320 MB, so that a late memory check cannot exhaust the machine.
  const command = `node -e 'const all = []; setInterval(() => all.length < 40 && all.push(Buffer.alloc(8e6, 1)), 5)'`;

  const result = await run(shell, taskOf({ command, mem_limit: '150MB', timeout: LONG_TIMEOUT }));

  assert.equal(result.outcome, 'failed');
  assert.equal(result.reason, 'memory limit');
});

test('memory that processes share after a fork counts once', async () => {
  const fork = `import os, time
data = bytearray(60_000_000)
for _ in range(4):
    if os.fork() == 0: time.sleep(0.5); os._exit(0)
for _ in range(4): os.wait()
print('done')`;

  const result = await world.run(`#!/usr/bin/env python3\n${fork}`, { mem_limit: '100MB', timeout: LONG_TIMEOUT });

  assert.deepEqual([result.outcome, textOf(result)], ['succeeded', 'done\n']);
});

// Concurrent, because each test mostly waits.
describe('job termination', { concurrency: true }, () => {
  // `timeout` starts after SIGTERM in its own process group, and must be allowed to finish the cleanup.
  const CLEANUP_TRAP = `trap 'timeout 9 sh -c "sleep 0.3; echo bye"; exit 0' TERM`;
  const ALLOCATING_SCRIPT = `const all = []; process.on('SIGTERM', () => { console.log('bye'); process.exit() });
    setInterval(() => all.length < 12 && all.push(Buffer.alloc(8e6, 1)), 5)`;
  const terminations: readonly {
    readonly name: string;
    readonly reason: string;
    readonly end: () => Promise<Ending>;
  }[] = [
    {
      name: 'cancellation',
      reason: '',
      end: async () => {
        const { task, ended } = await world.start(
          (fifo) => `${CLEANUP_TRAP}; echo > ${fifo}; while :; do sleep 0.02; done`,
        );
        shell.cancel(task.execution, 600_000);
        return ended;
      },
    },
    {
      name: 'the time limit',
      reason: 'time limit of 1000 ms',
      end: () => world.run(`${CLEANUP_TRAP}; while :; do sleep 0.02; done`, { timeout: '1s' }),
    },
    {
      name: 'the memory limit',
      reason: 'memory limit',
      end: () =>
        run(shell, taskOf({ command: `node -e "${ALLOCATING_SCRIPT}"`, mem_limit: '90MB', timeout: LONG_TIMEOUT })),
    },
    {
      name: 'the process limit',
      reason: 'process limit',
      end: async () => {
        const sleepers = 'for i in 1 2 3 4 5; do sleep 300 & done';
        return world.run(`${CLEANUP_TRAP}; ${sleepers}; while :; do wait; done`, { processes: '4' });
      },
    },
  ];
  for (const { name, reason, end } of terminations) {
    test(`a job terminated by ${name} can clean up, and its output is kept`, async () => {
      const result = await end();

      assert.equal(result.reason, reason);
      assert.match(textOf(result), /bye\n$/);
      // Exceeding the memory limit is reported as exit code 137, as in Docker.
      assert.deepEqual([result.exitCode, result.signal], [reason === 'memory limit' ? 137 : 0, null]);
    });
  }

  test('a node shutdown lets the job clean up', async () => {
    const executor = newShell();
    const file = join(directory, 'clean');
    await world.start(
      (fifo) => `trap 'echo > ${file}; exit' TERM; echo > ${fifo}; while :; do sleep 0.02; done`,
      {},
      executor,
    );

    await executor.close();

    assert.ok(existsSync(file));
  });

  test("a dead node's processes are killed before their job can be retried", async () => {
    const executor = newShell();
    const file = join(directory, 'left');
    const tick = `while :; do echo >> ${file}; sleep 0.1; done`;
    await world.start((fifo) => `trap '${tick}' TERM; echo > ${fifo}; while :; do sleep 0.02; done`, {}, executor);

    await executor.close();

    // One byte per 100 ms. The factor of two allows for a slow machine.
    assert.ok(readFileSync(file).length <= (2 * DEFAULT_RETRY.delayMs) / 100);
  });

  test('when a node stalls, only attempts that may be retried elsewhere are killed', async () => {
    const executor = newShell();
    const command = shellConfig('echo begun; exec sleep 300');
    executor.keptUntil(performance.now() + 2_000);
    const other = taskOf(command);
    const otherCompletion = run(executor, other);

    // From here on, the node stops renewing the lease.
    const result = await run(executor, taskOf(command, { isTriedAgain: true }));
    executor.cancel(other.execution, 0);

    assert.deepEqual([result.outcome, result.reason], ['cancelled', 'the node was silent for too long']);
    assert.equal((await otherCompletion).reason, '');
    await executor.close();
  });

  test("cancelling a run does not kill another cluster's process with the same execution ID", async () => {
    const { task, ended } = await world.start((fifo) => `echo > ${fifo}; sleep 300`);
    const env = { ...process.env, CARILLON_EXECUTION: task.execution, CARILLON_NODE_PID: '1' };
    const other = spawn('sleep', ['300'], { env, stdio: 'ignore' });
    const exited = once(other, 'exit');

    shell.cancel(task.execution, 10_000);
    await ended;

    other.kill('SIGKILL');
    assert.deepEqual(await exited, [null, 'SIGKILL']);
  });

  test('an untraceable process that holds the output open after SIGKILL is reported', async () => {
    const daemonCommand = (fifo: string): string =>
      `(env -i setsid sh -c 'echo $$ > ${fifo}; exec sleep 300' &); sleep 300`;
    const { task, ended, word } = await world.start(daemonCommand);

    shell.cancel(task.execution, 0);
    const result = await ended;

    assert.match(textOf(result), /carillon: left behind, .* holds the output open\n$/);
    process.kill(Number(word));
  });
});

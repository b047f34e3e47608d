import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NODE_STALLED_STOP } from '../../../src/executors/endings.ts';
import type { FromHost } from '../../../src/executors/hosts/host-protocol.ts';
import { NodeLease } from '../../../src/executors/hosts/node-lease.ts';
import { machineMs } from '../../../src/executors/hosts/system-host-channel.ts';
import { OutputBudget } from '../../../src/executors/hosts/system-output-budget.ts';
import { childWorkOf } from '../../../src/executors/shell/shell-executor.ts';
import { kernelKills } from '../../../src/executors/shell/system-exit-causes.ts';
import { ShellHost, type ShellHostOptions } from '../../../src/executors/shell/system-shell-host.ts';
import { SpawnLauncher } from '../../../src/executors/shell/system-spawn-launcher.ts';
import { describeEnding } from '../../../src/jobs/runs/describe-outcome.ts';
import { failureCause } from '../../../src/jobs/runs/failure-cause.ts';
import { taskOf, textOf } from '../running.ts';
import { ShellWorld, shellConfig } from './shell-world.ts';

const world = new ShellWorld();

function newHost(options: Pick<ShellHostOptions, 'send'> & Partial<ShellHostOptions>): ShellHost {
  return new ShellHost({
    launcher: new SpawnLauncher(),
    budget: new OutputBudget({ directory: '', minFreeBytes: 0 }),
    lease: new NodeLease(),
    ...options,
  });
}

test('OOM kills are counted with cgroup v1, cgroup v2 and without cgroups', () => {
  const hostCounters = { '/proc/vmstat': 'oom_kill 7\n' };
  const fileSystems: Readonly<Record<string, string>>[] = [
    { '/proc/self/cgroup': '0::/a.service\n', '/sys/fs/cgroup/a.service/memory.events': 'oom 9\noom_kill 3\n' },
    { '/proc/self/cgroup': '4:memory:/b\n', '/sys/fs/cgroup/memory/b/memory.oom_control': 'under_oom 0\noom_kill 3\n' },
    { '/proc/vmstat': 'pgfault 7\noom_kill 3\n' },
    // A container in the host's cgroup namespace (https://docs.docker.com/reference/cli/docker/container/run/).
    { '/proc/self/cgroup': '0::/docker/c\n', '/sys/fs/cgroup/memory.events': 'oom_kill 3\n', ...hostCounters },
    {
      '/proc/self/cgroup': '4:memory:/docker/c\n',
      '/sys/fs/cgroup/memory/memory.oom_control': 'oom_kill 3\n',
      ...hostCounters,
    },
  ];
  for (const fileSystem of fileSystems) {
    const read = (path: string): string => fileSystem[path] ?? assert.fail('no such file');
    assert.equal(kernelKills(read), 3);
  }
});

test('a run killed by the OOM killer is distinguished from any other SIGKILL', async () => {
  for (const [increase, reason] of [
    [1, 'out of memory: the kernel ended a process'],
    [0, 'exit status 137'],
  ] as const) {
    let kills = 5;
    const work = childWorkOf(taskOf(shellConfig(`sh -c 'kill -9 $$'; exit $?`)), { PATH: process.env['PATH'] ?? '' });
    assert.ok(typeof work !== 'string');
    const completion = new Promise<Extract<FromHost, { type: 'ended' }>>((resolve) => {
      const host = newHost({
        send: (message) => message.type === 'ended' && resolve(message),
        kernelKills: () => kills,
      });
      host.receive({ type: 'work', work });
      kills += increase;
    });

    const { ending } = await completion;

    assert.deepEqual([ending.outcome, ending.reason, ending.exitCode], ['failed', reason, 137]);
  }
});

test('runs that start together share reads of the OOM kill counter', async () => {
  let reads = 0;
  const work = childWorkOf(taskOf(shellConfig('true')), { PATH: process.env['PATH'] ?? '' });
  assert.ok(typeof work !== 'string');
  let remaining = 20;
  await new Promise<void>((resolve) => {
    const host = newHost({
      send: (message) => {
        if (message.type === 'ended' && --remaining === 0) resolve();
      },
      kernelKills: () => {
        reads += 1;
        return 0;
      },
    });
    for (let index = 0; index < 20; index += 1)
      host.receive({ type: 'work', work: { ...work, execution: `e${index}` } });
  });

  assert.ok(reads < 20, `${reads} counter reads`);
});

test("an attempt that may be retried on another node is killed without a grace period once its stalled node's lease has expired", async () => {
  const command = `trap 'echo lived; exit' TERM; while :; do sleep 0.1; done`;
  const work = childWorkOf(taskOf(shellConfig(command), { isTriedAgain: true }), { PATH: process.env['PATH'] ?? '' });
  assert.ok(typeof work !== 'string');
  const lease = new NodeLease();
  lease.heard(machineMs(), machineMs() - 10_000);

  const { ending } = await new Promise<Extract<FromHost, { type: 'ended' }>>((resolve) => {
    newHost({ lease, send: (message) => message.type === 'ended' && resolve(message) }).receive({ type: 'work', work });
  });

  assert.deepEqual([ending.reason, textOf(ending)], [NODE_STALLED_STOP.reason, '']);
});

test('a command-not-found error includes the user, directory and PATH', async () => {
  const result = await world.run('no-such-command', { cwd: '/tmp' });

  assert.equal(result.exitCode, 127);
  assert.match(textOf(result), /^carillon: no-such-command was not found: the job ran as \S+ in \/tmp, with PATH=\//m);
});

test('`describeEnding` reports a known cause, such as the memory limit, instead of the exit code', () => {
  const failure = { outcome: 'failed', exit_code: 137, signal: null };

  assert.equal(describeEnding({ ...failure, reason: 'memory limit' }), 'memory limit');
  assert.equal(describeEnding({ ...failure, reason: 'exit status 137' }), 'exit code 137');
  assert.equal(describeEnding({ ...failure, reason: 'node-stopped', signal: 'SIGTERM' }), 'its node stopped');
  assert.equal(describeEnding({ ...failure, reason: 'node-stopped', outcome: 'lost' }), 'its node stopped');
});

test('the cause of a failure has the command that was not found', async () => {
  for (const [command, shell] of [
    ['echo 0 errors; no_such_tool', 'true'],
    ['bash -c no_such_tool', 'true'],
    ['bash -c ./no_such_tool', 'true'],
    ['env no_such_tool', 'true'],
    ['#!/usr/bin/env no_such_tool\ntrue', 'true'],
    ['no_such_tool', 'false'],
  ] as const) {
    const ending = await world.run(command, { shell });

    const attempt = { ...ending, state: 'failed', outputTail: textOf(ending) };
    assert.match(failureCause(attempt, attempt).error, /no_such_tool/, command);
    assert.match(attempt.outputTail, /no_such_tool.*\n?$/, 'lists of runs show the last line');
  }
});

/** Agents restart while running jobs, as in an upgrade. The jobs continue and finish once. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { listProcesses } from '../../src/executors/hosts/system-processes.ts';
import { Cluster } from '../helpers/cluster.ts';
import { type DevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { createGate, createMarker } from '../helpers/marker.ts';

type RunView = Readonly<Record<string, unknown>>;

/** More than the 4 KiB tail, which is sent separately. */
const LINES = 2_000;
const OUTPUT = outputOf(LINES);

let cluster: Cluster;

describe('agent restarts', { concurrency: true }, () => {
  before(async () => {
    cluster = await Cluster.start({ servers: 1 });
  });
  after(() => cluster.close());

  for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
    test(`a running job survives ${signal} to its agent, and the restarted agent reports the result`, async () => {
      const name = signal.toLowerCase();
      const { run, gate } = await startJob(name);
      const followedLogs = cluster.anyServer.cli('run', 'logs', run, '--follow');

      const stopped = await cluster.stop(name, signal);
      await cluster.startAgent(name);
      await gate.open();

      const result = await untilFinished(name, run);
      assert.equal((await followedLogs).out, `${OUTPUT}after\n`, 'a client that follows the output misses nothing');
      assert.equal(signal === 'SIGTERM' ? stopped.code : stopped.signal, signal === 'SIGTERM' ? 0 : signal);
      assert.deepEqual(result, { outcome: 'failed', exitCode: 7, output: `${OUTPUT}after\nexit status 7\n` });
    });
  }

  test('a listed exit code is still a success after a restart', async () => {
    const { run, gate } = await startJob('listed', {
      fields: { errexit: true, executor_config: { success_exit_codes: '7' } },
    });

    await cluster.stop('listed');
    await cluster.startAgent('listed');
    await gate.open();

    assert.deepEqual(await untilFinished('listed', run), {
      outcome: 'succeeded',
      exitCode: 7,
      output: `${OUTPUT}after\n`,
    });
  });

  test('a job survives two restarts, and its result is reported if it finishes while the agent is down', async () => {
    const { run, gate, done } = await startJob('away');

    await cluster.stop('away', 'SIGKILL');
    await cluster.startAgent('away');
    await cluster.stop('away');
    await gate.open();
    await done.untilCreated();
    await cluster.startAgent('away');

    const result = await untilFinished('away', run);
    assert.deepEqual(result, { outcome: 'failed', exitCode: 7, output: `${OUTPUT}after\nexit status 7\n` });
  });

  test('the output of a job with a large `keep_output` stays complete across an agent restart', async () => {
    const { run, gate } = await startJob('long', { lines: 60_000, fields: { keep_output: 2_000_000 } });

    await cluster.stop('long');
    await cluster.startAgent('long');
    await gate.open();
    await untilFinished('long', run);

    const { out } = await cluster.anyServer.cli('run', 'logs', run);
    assert.ok(out === `${outputOf(60_000)}after\n`, `${out.length} characters, from ${out.slice(0, 20)}`);
  });

  test('a job that kept running through an agent restart can be cancelled', async () => {
    const { run } = await startJob('stopped');

    await cluster.stop('stopped');
    await cluster.startAgent('stopped');
    await cluster.call('POST', `/v1/runs/${run}/stop`);

    const result = await untilFinished('stopped', run);
    assert.equal(result.outcome, 'cancelled');
  });

  test('an attempt is terminated before its retry starts elsewhere, even if its agent stays down', async () => {
    await startAgent('gone', 'retry');
    const file = join(await temporaryDirectory(), 'story');
    const isSecond = `test $(grep -c begins ${file}) -gt 1`;
    const command = `trap 'echo ends >> ${file}; exit 1' TERM; echo begins >> ${file}; ${isSecond} && exit 0; while :; do sleep 0.1; done`;
    const body = {
      name: 'retry',
      schedule: '@manually',
      tags: { on: 'retry:1' },
      command,
      on_lost: 'retry',
      retries: 1,
    };
    await cluster.call('POST', '/v1/jobs', { body, status: 201 });
    await cluster.call('POST', '/v1/jobs/retry/run?wait=false', { status: 202 });
    await until('the job has started', async () => ((await readEvents(file)) === '' ? undefined : true));

    await cluster.stop('gone', 'SIGKILL');
    await startAgent('other', 'retry');

    const events = await until('the run is retried', async () => {
      const text = await readEvents(file);
      return text.split('begins').length > 2 ? text : undefined;
    });
    assert.equal(events, 'begins\nends\nbegins\n');
  });

  test("if a job's host process dies, the attempt is lost while the agent is down, and otherwise fails and is terminated", async () => {
    const [lost, failed] = [await startJob('lost'), await startJob('failed')];
    await cluster.stop('lost', 'SIGKILL');
    await cluster.stop('failed', 'SIGKILL');

    process.kill(await hostOf(lost.directory), 'SIGKILL');
    await cluster.startAgent('lost');
    await cluster.startAgent('failed');
    process.kill(await hostOf(failed.directory), 'SIGKILL');

    const outcomes = await Promise.all([untilFinished('lost', lost.run), untilFinished('failed', failed.run)]);
    assert.deepEqual(
      outcomes.map(({ outcome }) => outcome),
      ['lost', 'failed'],
    );
    assert.match(String(outcomes[1]?.output), /run host died/);
    await until("the job's processes have exited", async () => (isRunning(failed.run) ? undefined : true));
    // No agent was running to terminate the lost job.
    await lost.gate.open();
    await until('the job has exited by itself', async () => (isRunning(lost.run) ? undefined : true));
  });

  test('a job gets the whole drain-timeout if that is longer than restart-timeout', async () => {
    const flags = ['--drain-timeout', '1m', '--restart-timeout', '1s'];
    const { run, gate } = await startJob('patient', { lines: 1, flags });

    const stopped = cluster.stop('patient');
    await pause(2_000);
    await gate.open();

    assert.equal((await stopped).code, 0);
    assert.equal((await untilFinished('patient', run)).exitCode, 7);
  });

  test('Ctrl-C terminates running jobs', async () => {
    const { run } = await startJob('ended');

    await cluster.stop('ended', 'SIGINT');

    const result = await untilFinished('ended', run);
    assert.equal(result.outcome, 'failed');
  });
});

function outputOf(lines: number): string {
  return Array.from({ length: lines }, (_unused, number) => `before ${number + 1}\n`).join('');
}

/** Starts an agent with that name, and on it a job that runs until the gate is opened. */
async function startJob(name: string, options: { lines?: number; fields?: RunView; flags?: readonly string[] } = {}) {
  const { lines = LINES, fields = {}, flags } = options;
  const { directory } = await startAgent(name, name, flags);
  const [started, gate, done] = [await createMarker(), await createGate(), await createMarker()];
  const command = `seq -f 'before %.0f' ${lines}; ${started.command}; ${gate.command}; echo after; ${done.command}; exit 7`;
  const body = { name, schedule: '@manually', tags: { on: `${name}:1` }, command, grace: '1s', ...fields };
  await cluster.call('POST', '/v1/jobs', { body, status: 201 });
  const reply = await cluster.call('POST', `/v1/jobs/${name}/run?wait=false`, { status: 202 });
  await started.untilCreated();
  return { run: String((reply.body['run'] as RunView)['id']), gate, done, directory };
}

async function startAgent(
  name: string,
  tag: string,
  flags: readonly string[] = ['--drain-timeout', '0s'],
): Promise<DevNode> {
  const agent = await cluster.startAgent(name, ['--tag', `on=${tag}`, '--survive-restarts', ...flags]);
  await until(`${name} is alive`, async () => {
    const { items } = await cluster.anyServer.call('GET', '/v1/members');
    return items.some((member) => member['Name'] === name && member['is_alive'] === true) ? true : undefined;
  });
  return agent;
}

/** Returns the PID of an agent's run host, found by its socket. */
async function hostOf(directory: string): Promise<number> {
  const [socket = ''] = await readdir(join(directory, 'hosts'));
  return Number.parseInt(socket, 10);
}

function isRunning(run: string): boolean {
  return listProcesses().some(({ pid }) => {
    try {
      return readFileSync(`/proc/${pid}/environ`, 'latin1').includes(`CARILLON_RUN=${run}\0`);
    } catch {
      return false;
    }
  });
}

function readEvents(file: string): Promise<string> {
  return readFile(file, 'utf8').catch(() => '');
}

async function untilFinished(name: string, run: string) {
  return until(`${name} has finished`, async () => {
    const { items } = await cluster.call('GET', `/v1/jobs/${name}/executions?output_size=1000000`);
    const [execution, ...others] = items.filter((item) => item['run'] === run);
    if (execution === undefined || execution['outcome'] === null) return undefined;
    assert.deepEqual(others, []);
    return { outcome: execution['outcome'], exitCode: execution['exit_code'], output: execution['output'] };
  });
}

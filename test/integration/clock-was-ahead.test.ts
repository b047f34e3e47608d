/** Real servers under libfaketime. The clock faults last for real minutes, so the tests run side by side. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { machine } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { setTimeout as wait } from 'node:timers/promises';
import { detectMachine } from '../chaos/cluster/machine.ts';
import { Cluster } from '../helpers/cluster.ts';
import { carillon, MAIN_COMMAND, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { playFalseFuture } from '../helpers/false-future.ts';

const installed = `/usr/lib/${machine()}-linux-gnu/faketime/libfaketimeMT.so.1`;
const faketime = existsSync(installed) ? installed : (await detectMachine()).faketime;

describe('a clock that was a year ahead', {
  concurrency: true,
  skip: faketime === undefined && 'no libfaketime',
}, () => {
  test('is reported and reset after a jump of three minutes on one server', () => play('jump', ['s1']));
  test('is reported and reset after a boot of three servers', () => play('boot', ['s1', 's2', 's3']));
});

async function play(fault: 'jump' | 'boot', names: readonly string[]): Promise<void> {
  const file = join(await temporaryDirectory(), 'clock');
  const setClocks = async (aheadMs: number): Promise<void> => {
    await writeFile(`${file}.next`, `+${aheadMs / 1_000}\n`);
    await rename(`${file}.next`, file);
  };
  await setClocks(0);
  const flags = ['FAKETIME_CACHE_DURATION', 'FAKETIME_DONT_FAKE_MONOTONIC', 'FAKETIME_DISABLE_SHM', 'NO_FAKE_STAT'];
  const variables = [`LD_PRELOAD=${faketime}`, `FAKETIME_TIMESTAMP_FILE=${file}`, ...flags.map((name) => `${name}=1`)];
  const cluster = await Cluster.create({ expect: names.length, command: ['env', ...variables, ...MAIN_COMMAND] });
  const cli = async (...args: readonly string[]): Promise<string> => {
    const { code, out, error } = await cluster.anyServer.cli(...args);
    assert.equal(code, 0, out + error);
    return out + error;
  };
  const start = () => Promise.all([...names.map((name) => cluster.startServer(name)), cluster.startAgent('a1')]);

  const fence = async () => Number(/fence (\d+)/.exec(await cli('job', 'run', 'secret'))?.[1]);
  let falseFence = 0;

  async function reset(): Promise<void> {
    const leader = await cluster.leader();
    const server = cluster.servers.get(leader) ?? assert.fail(leader);
    const others = names.filter((name) => name !== leader);
    const metric = /^carillon_logged_time_ahead_seconds 315\d{5}/m;
    await until('the metric rises', async () => metric.test((await server.call('GET', '/metrics')).text) || undefined);
    await until('the leader warns', async () => server.log().includes('--reset-clock') || undefined);
    assert.match(await cli('health'), /cluster time is \S+ ahead/);
    falseFence = await fence();
    for (const name of ['a1', ...others, leader]) await cluster.stop(name);
    const recover = () => carillon(['cluster', 'recover', '--reset-clock', '--data-dir', server.directory]);
    const { code, error } = await recover();
    assert.equal(code, 0, error);
    assert.match((await recover()).error, /is not ahead of this machine's clock/);
    await cluster.startServer(leader);
    for (const name of others) {
      cluster.wipe(name);
      const starting = cluster.startServer(name);
      await until(
        `${name} is added`,
        async () => (await cluster.anyServer.cli('cluster', 'add', name)).code === 0 || undefined,
      );
      await starting;
    }
    await cluster.startAgent('a1');
  }

  async function verify(): Promise<void> {
    assert.ok((await fence()) > falseFence);
    await cli('backup', `${file}.gz`);
    const { code, out } = await carillon(['backup', 'show', `${file}.gz`, '--verify']);
    assert.equal(code, 0, out);
  }

  async function reboot(aheadMs: number): Promise<void> {
    for (const name of ['a1', ...names]) await cluster.stop(name);
    await setClocks(aheadMs);
    await start();
    await cluster.leader();
  }

  try {
    await start();
    await cluster.leader();
    await cluster.untilNewestLevel();
    const call = (method: string, path: string, body?: unknown) => cluster.anyServer.call(method, path, { body });
    await call('PUT', '/v1/secrets/db', { value: 'hunter22' });
    const env = { DB: 'secret:db' };
    await call('POST', '/v1/jobs', {
      name: 'secret',
      schedule: '@manually',
      command: 'test "$DB" = hunter22 && echo fence $CARILLON_FENCE',
      env,
    });
    await playFalseFuture({ call, trueMs: Date.now, setClocks, wait, reboot, reset, verify }, fault);
  } finally {
    await cluster.close();
  }
}

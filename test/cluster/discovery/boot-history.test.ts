import assert from 'node:assert/strict';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { openBootHistory } from '../../../src/cluster/discovery/boot-history.ts';
import { openSystemDisk } from '../../../src/store/system-disk.ts';
import { temporaryDirectory, until } from '../../helpers/dev-node.ts';

const PEER = 'a'.repeat(32);

async function setup() {
  const directory = await temporaryDirectory();
  const disk = await openSystemDisk(directory);
  const failures: unknown[] = [];
  const history = await openBootHistory(disk, (error) => failures.push(error));
  return { directory, disk, history, failures };
}

test('a peer that restarts just after this server has closed its directory causes no failure', async () => {
  const { disk, history, failures } = await setup();
  await disk.close();

  history.record(PEER, 2);
  await nextTurn();

  assert.deepEqual(failures, []);
});

test('a failed write of a boot number is reported', async (t) => {
  const { directory, disk, history, failures } = await setup();
  t.after(() => disk.close());
  await mkdir(join(directory, 'heard-boots'));

  history.record(PEER, 2);

  assert.match(String(await until('the write fails', async () => failures[0])), /cannot write .*heard-boots/);
});

test('an altered boot number is forgotten, because it would stop a healthy server', async (t) => {
  const { disk, history } = await setup();
  t.after(() => disk.close());
  history.record(PEER, 2);
  const stored = String(await until('it is written', () => disk.readFile('heard-boots')));
  const intact = await openBootHistory(disk, () => {});

  await disk.replaceFile('heard-boots', Buffer.from(stored.replace(':2', ':6')));

  assert.deepEqual([intact.of(PEER), (await openBootHistory(disk, () => {})).of(PEER)], [2, 0]);
});

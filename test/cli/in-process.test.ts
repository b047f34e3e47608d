import assert from 'node:assert/strict';
import { test } from 'node:test';
import { jobView } from '../api/fake-backend.ts';
import { carillon, serve, spawnCarillon } from './cli.ts';

test('concurrent in-process commands give the same results as real processes, and leave this process unchanged', async () => {
  const { backend, url } = await serve();
  backend.stored.set('a', jobView('a'));
  backend.shape = { state: 'failed', exitCode: 7, outputTail: 'disk full\n' };
  const options = { env: { CARILLON_URL: url, TZ: 'Asia/Tokyo' }, input: '0 1 * * * /opt/backup.sh\n' };
  const commands = ['job run a', 'import crontab -', 'job list --unknown'].map((line) => line.split(' '));
  const state = () => [{ ...process.env }, process.exitCode, process.listeners('SIGINT'), String(new Date(0))];
  const before = state();

  const inProcess = await Promise.all(commands.map((args) => carillon(args, options)));
  const spawned = await Promise.all(commands.map((args) => spawnCarillon(args, options)));

  assert.deepEqual(inProcess, spawned);
  assert.deepEqual(
    inProcess.map(({ code }) => code),
    [7, 0, 125],
  );
  assert.deepEqual(state(), before);
});

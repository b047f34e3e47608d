/** A long import on three real servers, whose worker processes are deployed and killed while it runs. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { connect } from '../../src/client/connect.ts';
import { Cluster } from '../helpers/cluster.ts';
import { until } from '../helpers/dev-node.ts';
import { freePort } from '../helpers/free-port.ts';
import { projectRoot } from '../helpers/project-root.ts';

const ROWS = 10_000;
const PAGE_ROWS = 50;
const WAIT_MS = 120_000;
const FAULTS = [
  ...['deploy', 'kill', 'deploy', 'deploy', 'failover', 'deploy', 'kill', 'deploy', 'kill'],
  ...['deploy', 'deploy', 'failover', 'kill', 'deploy', 'deploy', 'kill', 'deploy'],
];
/** The distance between faults, which therefore come in the middle of a page. */
const STRIDE_ROWS = 11 * PAGE_ROWS;

/**
 * Appends each row to a file. It passes the row in the file `limit` only once the test has raised that, so that no fault
 * comes too late, however slow the machine is.
 */
const WORKER = `
import { appendFileSync, readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { connect } from '${pathToFileURL(join(projectRoot(), 'dist/src/client/connect.js'))}';

const carillon = await connect(process.argv[2].split(','));
carillon.work('import', async (_payload, { checkpoint, save, signal }) => {
  for (let first = checkpoint?.row ?? 0; first < ${ROWS}; first += ${PAGE_ROWS}) {
    for (let row = first; row < first + ${PAGE_ROWS}; row += 1) {
      while (row >= Number(readFileSync('limit', 'utf8'))) await pause(10, undefined, { signal });
      appendFileSync('rows', row + '\\n');
    }
    await save({ row: first + ${PAGE_ROWS} });
  }
});
process.once('SIGTERM', () => carillon.close({ timeout: 0 }).then(() => process.exit()));`;

test('an import survives ten deploys, five killed workers and two failovers, and repeats at most a page for each', async (t) => {
  const cluster = await Cluster.create();
  t.after(() => cluster.close());
  // A restarted server must keep its address.
  const addresses = [await freePort(), await freePort(), await freePort()].map((port) => `127.0.0.1:${port}`);
  await Promise.all(addresses.map((address, at) => cluster.startServer(`s${at + 1}`, ['--http-addr', address])));
  await cluster.untilNewestLevel();
  const urls = addresses.map((address) => `http://${address}`);
  const carillon = await connect(urls);
  t.after(() => carillon.close());
  const queue = await carillon.queue('import', { retries: 10, retry: { delay: 1, factor: 1 } });
  await Promise.all([writeFile(cluster.path('worker.mjs'), WORKER), writeFile(cluster.path('rows'), '')]);
  const allow = (rows: number) => writeFile(cluster.path('limit'), String(rows));
  const written = async () => (await readFile(cluster.path('rows'), 'utf8')).split('\n').slice(0, -1).map(Number);
  const untilRow = (row: number) =>
    until(`row ${row} is imported`, async () => (await written()).includes(row) || undefined, WAIT_MS);
  const startWorker = (): ChildProcess =>
    spawn(process.execPath, ['worker.mjs', urls.join()], {
      cwd: cluster.folder,
      stdio: ['ignore', 'ignore', 'inherit'],
    });
  await allow(0);
  let worker = startWorker();
  t.after(() => worker.kill('SIGKILL'));
  const id = await queue.enqueue({ file: 'customers.csv' });

  for (const [number, fault] of FAULTS.entries()) {
    const row = (number + 1) * STRIDE_ROWS + PAGE_ROWS / 2;
    await allow(row);
    await untilRow(row - 1);
    if (fault === 'failover') {
      const leader = await cluster.leader();
      await cluster.stop(leader, 'SIGKILL');
      // The next saves meet a cluster without a leader.
      await allow(row + 3 * PAGE_ROWS);
      await untilRow(row + 2 * PAGE_ROWS);
      await cluster.startServer(leader);
    } else {
      worker.kill(fault === 'kill' ? 'SIGKILL' : 'SIGTERM');
      await once(worker, 'exit');
      worker = startWorker();
    }
  }
  await allow(ROWS);

  const { state, executions, checkpoint } = await carillon.wait(id, WAIT_MS);
  const rows = await written();
  const repeats = rows.flatMap((row, at) =>
    at > 0 && row <= Number(rows[at - 1]) ? Number(rows[at - 1]) - row + 1 : [],
  );
  const outcomes = executions.map(({ outcome }) => outcome);
  const count = (outcome: string) => outcomes.filter((one) => one === outcome).length;
  t.diagnostic(
    `${rows.length} rows written, ${repeats.length} restarts, at most ${Math.max(...repeats)} rows repeated`,
  );
  t.diagnostic(
    `attempts: ${[...new Set(outcomes)].map((outcome) => `${count(String(outcome))} ${outcome}`).join(', ')}`,
  );
  assert.deepEqual([state, checkpoint, new Set(rows).size], ['succeeded', undefined, ROWS]);
  assert.ok(repeats.length >= 15 && repeats.length <= FAULTS.length, String(repeats));
  assert.ok(Math.max(...repeats) <= PAGE_ROWS, String(repeats));
  assert.ok(count('cancelled') >= 10 && count('lost') >= 5, String(outcomes));
});

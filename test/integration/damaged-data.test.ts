/** Directed cases of damaged files. `seeded-damage.test.ts` tries every kind of file. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Finding } from '../../src/api/doctor/schemas.ts';
import { callWithRetry } from '../helpers/call-with-retry.ts';
import { alterStoredText, filesByKind } from '../helpers/damage/files.ts';
import { completesBackup, MARKER, recordingJob, SupervisedCluster } from '../helpers/damage/supervised-cluster.ts';
import { carillon, metricOf, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';

test('after a bit flips on the leader of three, it hands over, heals and reports it, and nothing altered runs', async (t) => {
  const cluster = await SupervisedCluster.start();
  t.after(() => cluster.close());
  // A restart moves the rows into tables.
  await cluster.stop('s1');
  await cluster.recover('s1');

  alterStoredText(await cluster.directoryOf('s1'), MARKER);
  await assert.rejects(cluster.backUp('s1'), /s1 has exited with 7/);
  const exit = cluster.exits.get('s1');
  await cluster.callOn('s2', 'POST', '/v1/jobs/s2/run');
  const logs = await cluster.recover('s1');

  assert.match(exit?.error ?? '', /the state is damaged.*transferring leadership.*The next start verifies it/s);
  assert.match(logs.join(), /Rebuilding it from the local log, and \S+\/state is kept until then/);
  assert.equal(await cluster.countRuns(), 3);
  await until(
    'the old state is removed',
    async () => !existsSync(join(await cluster.directoryOf('s1'), 'state')) || undefined,
  );
  assert.match((await cluster.callOn('s1', 'GET', '/readyz?verbose')).text, /the state was damaged \(found at /);
  assert.match((await cluster.callOn('s1', 'GET', '/metrics')).text, /^carillon_damaged\{part="state"\} 0$/m);
  assert.match(
    (await cluster.callOn('s2', 'GET', '/v1/doctor')).text,
    /on s1, the state was damaged \(row .* is intact again/,
  );
});

test('a single server survives lost output and a lost pointer file, and names the remedy for a damaged state', async () => {
  const folder = await temporaryDirectory();
  const [directory, ran, backup] = [join(folder, 'data'), join(folder, 'ran'), join(folder, 'backup.gz')];
  let node = await startDevNode({ directory });
  const call = (method: string, path: string) => callWithRetry(() => [node], method, path);
  await node.call('POST', '/v1/jobs', { body: recordingJob('pay', ran) });
  await call('POST', '/v1/jobs/pay/run');
  assert.equal((await node.cli('backup', backup)).code, 0);
  await node.stop();
  // Recovery discards the log, as compaction does on an older server.
  assert.equal((await carillon(['cluster', 'recover', '--data-dir', directory])).code, 0);

  for (const path of filesByKind(directory).get('output/MANIFEST-N') ?? []) await rm(path);
  await rename(join(directory, 'state'), join(directory, 'state-7'));
  await rm(join(directory, 'state-name'));
  node = await startDevNode({ directory });
  await call('POST', '/v1/jobs/pay/run');
  assert.match((await node.cli('health')).error, /damage: the output store was damaged .* set aside/);

  alterStoredText(directory, MARKER);
  assert.equal(await completesBackup(node), false);
  await until('it names the remedy', async () => /no server has an intact copy: move/.test(node.log()) || undefined);
  const findings = (await call('GET', '/v1/doctor')).body['findings'] as readonly Finding[];
  assert.equal(findings.find(({ advice }) => advice?.includes('carillon restore'))?.status, 'failed');
  assert.equal(await metricOf(node, 'carillon_damaged{part="state"}'), 1);
  await node.stop();
  await assert.rejects(
    startDevNode({ directory }),
    /with 6.*does not match its checksum.*move the data directory aside.*carillon restore/s,
  );

  await rename(directory, `${directory}.old`);
  node = await startDevNode({ directory });
  assert.equal((await node.cli('restore', backup)).code, 0);
  await call('POST', '/v1/jobs/pay/run');
  await node.stop();
  assert.equal(await readFile(ran, 'utf8'), `${MARKER}\n`.repeat(3));
});

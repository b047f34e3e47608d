import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtemp, readdir, rm, truncate, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { packBackup } from '../../../../src/backup/state-items.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { backupItems } from '../../../backup/verify/backup-items.ts';
import { allRows, busyState } from '../../../scheduler/invariants/busy-state.ts';
import { NEXT_LEVEL } from '../../../scheduler/machine.ts';
import { carillon, spawnCarillon } from '../../cli.ts';

async function setup(context: TestContext, ...content: Parameters<typeof backupItems>) {
  const folder = await mkdtemp(join(tmpdir(), 'carillon-show-'));
  context.after(() => rm(folder, { recursive: true }));
  const file = join(folder, 'backup');
  await writeFile(file, packBackup(backupItems(...content)));
  const show = async (...flags: string[]) => {
    const result = await carillon(['backup', 'show', file, ...flags], { env: { TMPDIR: folder } });
    assert.deepEqual(await readdir(folder), ['backup'], 'the temporary storage is removed');
    return result;
  };
  return { folder, file, show };
}

test('`backup show --verify` prints sizes by kind and job, and succeeds for a consistent state', async (context) => {
  const { show } = await setup(context, allRows(busyState()));

  const [{ code, out }, all] = [await show('--verify'), await show('--verify', '--jobs', '--json')];

  assert.equal(code, 0);
  assert.match(out, /^payload +4 +\d+$/m);
  assert.match(out, /^\(deleted: 0-\w+\) +\d+ +[\d,]+ +run \d+%/m);
  assert.match(out, /and \d+ smaller jobs: --jobs lists all\n\nthe state is consistent\n$/);
  const { counts, usage } = JSON.parse(all.out);
  assert.deepEqual([usage.jobs.length, usage.omitted_jobs], [counts.jobs + 1, 0]);
});

test('a missing payload makes `backup show --verify` exit with 1, also with --json', async (context) => {
  const machine = busyState();
  const [rows, uid] = [allRows(machine), machine.uid('large') as string];
  const lost = keys.payload(uid, 'used', 1);
  rows.delete(lost);
  const { show } = await setup(context, rows);

  const [plain, text, json] = [await show(), await show('--verify'), await show('--verify', '--json')];

  const violations = [{ key: keys.pinnedPayload(uid, 'used'), problem: `refers to the missing row ${lost}` }];
  assert.deepEqual([plain.code, text.code, json.code], [0, 1, 1]);
  assert.ok(text.out.endsWith(`${lost}\n\nthe state is inconsistent: 1 violation\n`), text.out);
  assert.deepEqual(JSON.parse(json.out).verification, { checked: true, violation_count: 1, violations });
});

test('a jobs-only backup is measured, and not called consistent', async (context) => {
  const rows = [...allRows(busyState())].filter(([, { type }]) => ['job', 'status', 'meta'].includes(type));
  const { show } = await setup(context, rows, { isJobsOnly: true });

  const { code, out } = await show('--verify');

  assert.equal(code, 0);
  assert.match(out, /\nreport +2 .*has no indexes or counters to verify\n$/s);
});

test('a backup that is cut off, or from a newer build, gets no verdict', async (context) => {
  const newer = await setup(context, [], { featureLevel: NEXT_LEVEL });
  const cut = await setup(context, allRows(busyState()));
  await truncate(cut.file, 5_000);

  const [ofNewer, ofCut] = [await newer.show('--verify'), await cut.show('--verify')];

  assert.deepEqual([ofNewer.code, ofNewer.out, ofCut.code, ofCut.out], [125, '', 125, '']);
  assert.match(ofNewer.error, /use carillon 9\.0\.0 or newer/);
  assert.match(ofCut.error, /it is cut off/);
});

test('the error for an empty pipe refers to standard input', async () => {
  const { code, error } = await spawnCarillon(['backup', 'show', '-', '--verify']);

  assert.deepEqual([code, error], [125, 'carillon: standard input: it is empty\n']);
});

for (const [name, status] of [
  ['SIGINT', 130],
  ['SIGHUP', 129],
] as const)
  test(`${name} during a verification leaves no copy of the state behind`, async (context) => {
    const { folder } = await setup(context, []);
    const stalledStore = createServer().listen(0, '127.0.0.1');
    context.after(() => void stalledStore.close());
    await once(stalledStore, 'listening');
    const env = {
      TMPDIR: folder,
      AWS_ENDPOINT_URL: `http://127.0.0.1:${(stalledStore.address() as AddressInfo).port}`,
      AWS_REGION: 'eu-central-1',
      AWS_ACCESS_KEY_ID: 'id',
      AWS_SECRET_ACCESS_KEY: 'secret',
    };
    const copies = async () => (await readdir(folder)).filter((entry) => entry.startsWith('carillon-verify-')).length;
    const during = once(stalledStore, 'request').then(copies);

    const signal = during.then(() => name);
    const { code, error } = await spawnCarillon(['backup', 'show', 's3://bucket/a.gz', '--verify'], { env, signal });

    assert.equal(code, status, error);
    assert.deepEqual([await during, await copies()], [1, 0]);
  });

/** `carillon doctor` against real nodes. The rules have their own tests; this one covers how the facts are gathered. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Diagnosis } from '../../src/api/doctor/schemas.ts';
import { Cluster } from '../helpers/cluster.ts';
import { carillon, MAIN_COMMAND, temporaryDirectory, until } from '../helpers/dev-node.ts';

const TOKEN = 'the-admin-token-of-the-doctor-test';
const SKEWED_CLOCK = '--import=data:text/javascript,const{now}=Date;Date.now=()=>now()-60000';

test('`carillon doctor` finds problems on other nodes, and lists the checks that the token is not permitted to run', async (context) => {
  const folder = await temporaryDirectory();
  await writeFile(join(folder, 'token'), TOKEN, { mode: 0o600 });
  const cluster = await Cluster.create({ headers: { authorization: `Bearer ${TOKEN}` }, hasSecureDefaults: true });
  context.after(() => cluster.close());
  const flags = ['--api-token-file', join(folder, 'token')];
  await Promise.all([
    cluster.startServer('s1', [...flags, '--backup-dir', join(folder, 'backups')]),
    cluster.startServer('s2', [...flags, '--backup-dir', join(folder, 'token')]),
    cluster.startServer('s3', flags),
  ]);
  cluster.command = [process.execPath, SKEWED_CLOCK, ...MAIN_COMMAND.slice(1)];
  await cluster.startAgent('a1');
  await cluster.untilNewestLevel();
  const job = { name: 'report', schedule: '@yearly', executor: 'shell', executor_config: { command: 'true' } };
  await cluster.call('POST', '/v1/jobs', { body: job, status: 201 });
  const run = (token: string, ...args: string[]) =>
    carillon(args, { CARILLON_URL: cluster.anyServer.url, CARILLON_TOKEN: token });
  const tokenWith = async (...args: string[]) => (await run(TOKEN, 'token', 'create', ...args)).out.trim();
  const [viewer, scoped] = await Promise.all([
    tokenWith('ann', '--role', 'viewer'),
    tokenWith('bob', '--role', 'operator', '--jobs', 'bob-*'),
  ]);

  // On a busy machine, a node may not report in time.
  const report = await until('all nodes report', async () => {
    const result = await run(viewer, 'doctor');
    return /ok +quorum[\s\S]*only a1/.test(result.out) && !result.out.includes('no report') ? result : undefined;
  });
  const restricted = await run(scoped, 'doctor', '--json');

  assert.equal(report.code, 1);
  for (const expected of [
    /any one machine\? No\./,
    /FAILED +machines +s1, s2, s3 share a machine/,
    /UNKNOWN +links +Carillon cannot see the routes/,
    /FAILED +agents +nats-url has only one address on a1/,
    /FAILED +nats +only one external NATS server/,
    /FAILED +jobs +only a1 can run: report/,
    /FAILED +clocks .*a1 \(\d\d\.\d s behind\)/,
    / disks +a synced write takes /,
    /FAILED +backups +no backups are scheduled on s3/,
    /FAILED +backups +backup-dir cannot be read on s2/,
    /FAILED +notifications +no notification channel is configured on s1, s2, s3/,
    /ok +versions/,
    /UNKNOWN +tokens +only the role admin/,
    /ok +encryption/,
    /FAILED +isolation +jobs or their output processors can access the node's keys and data on (?=.*s1).*a1/,
    /FAILED +timeouts .*: report/,
  ])
    assert.match(report.out, expected);
  const { survives, findings } = JSON.parse(restricted.out) as Diagnosis;
  assert.deepEqual([restricted.code, survives], [2, 'unknown']);
  assert.ok(findings.every(({ status }) => status === 'unknown'));
});

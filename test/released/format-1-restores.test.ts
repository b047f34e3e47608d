/** Full restores of a backup in data format 1, with the CLI and the server of this release and of the previous one. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { type DevNode, startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';
import { releasedMain } from '../helpers/released-build.ts';
import { backUpState } from './state-backup.ts';

async function assertRestores(server: DevNode, file: string): Promise<void> {
  const copy = join(await temporaryDirectory(), 'backup.gz');
  const { counts } = JSON.parse((await server.cli('backup', 'show', file, '--json')).out);

  const { code, out, error } = await server.cli('restore', file, '--keep-waiting', '--json');

  assert.equal(code, 0, error);
  const { jobs, runs } = JSON.parse(out);
  assert.deepEqual([jobs, runs], [counts.jobs, counts.runs]);
  assert.equal((await server.cli('backup', copy)).code, 0);
  const after = JSON.parse((await server.cli('backup', 'show', copy, '--verify', '--json')).out);
  assert.deepEqual([after.counts.jobs, after.verification.violations], [counts.jobs, []]);
}

test("a server refuses the previous release's CLI, changes nothing, and restores the backup from this release's CLI", async (t) => {
  const [file, server] = await Promise.all([backUpState('data-5c8facfa-single.tgz'), startDevNode()]);
  t.after(() => server.stop());

  const refused = promisify(execFile)(process.execPath, [await releasedMain(), 'restore', file, '--url', server.url]);

  await assert.rejects(refused, /data format 1.*with the command line of this version/);
  await assertRestores(server, file);
});

test("this release's CLI restores the backup into a server of the previous release", async (t) => {
  const server = await startDevNode({ command: [process.execPath, await releasedMain()] });
  t.after(() => server.stop());

  await assertRestores(server, await backUpState('data-a339be8-single.tgz'));
});

/** Checks the continuous backup that two versions have written in turn. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import type { TestContext } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { openBackup } from '../../../src/backup/backup-file.ts';
import type { Cluster } from '../../helpers/cluster.ts';
import { type ProcessResult, startDevNode, temporaryDirectory, until } from '../../helpers/dev-node.ts';
import type { Workload } from './workload.ts';

interface Period {
  readonly from: string;
  readonly first_index: number;
  readonly last_index: number;
}

export const ARCHIVE = await temporaryDirectory();
/** Long enough for the leader to look for problems, and to ship its log. */
export const ROUND_MS = 11_000;

export async function verifyWithRelease(main: string): Promise<void> {
  await promisify(execFile)(process.execPath, [main, 'backup', 'show', ARCHIVE, '--verify']);
}

/** Replaying the log of both versions must give exactly the cluster's state. */
export async function checkArchive(
  t: TestContext,
  cluster: Cluster,
  workload: Workload,
  upgradeMs: number,
): Promise<void> {
  const [taken, replayed] = [cluster.path('taken'), cluster.path('replayed')];
  await succeed(cluster.cli('backup', taken));
  const { head, end } = await openBackup(taken);
  const [target] = await Promise.all([startDevNode(), pause(ROUND_MS / 2)]);
  t.after(() => target.stop('SIGKILL'));
  const replay = () => cluster.cli('backup', replayed, '--archive', ARCHIVE, '--as-of', `entry:${head.index}`);
  await until('the archive has caught up', async () => (await replay()).code === 0 || undefined);

  const copy = await openBackup(replayed);
  assert.deepEqual([copy.head, copy.end], [head, end]);
  await succeed(cluster.cli('backup', 'show', replayed, '--verify'));
  const listing = await succeed(cluster.cli('backup', 'list', ARCHIVE, '--verify', '--json'));
  const { timelines } = JSON.parse(listing) as { timelines: readonly { periods: readonly Period[] }[] };
  const periods = timelines.flatMap((timeline) => timeline.periods);
  // A new cluster's first scheduled backup is a period of its own if shipping starts while it is being written.
  if (periods[0]?.first_index === periods[0]?.last_index) periods.shift();
  const starts = periods.map(({ from }) => Date.parse(from));
  assert.ok(starts.length === 1 && Math.min(...starts) < upgradeMs, `the archive has a gap: ${listing}`);
  await succeed(target.cli('restore', ARCHIVE));
  await workload.assertExactlyOnce(target);
}

async function succeed(command: Promise<ProcessResult>): Promise<string> {
  const { code, out, error } = await command;
  assert.equal(code, 0, out + error);
  return out;
}

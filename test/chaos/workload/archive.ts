/** Replays the continuous backup to the index of a backup that a server took, and compares their state hashes. */
import { join } from 'node:path';
import { readSpans } from '../../../src/backup/archive/span.ts';
import { openBackup } from '../../../src/backup/backup-file.ts';
import { openStore } from '../../../src/backup/system-backup-location.ts';
import type { Finding } from '../checks/ledger.ts';
import { runCli } from '../cluster/build.ts';
import { until } from '../cluster/wait.ts';
import type { Backup } from './backups.ts';
import type { World } from './team.ts';

/** Call this while the cluster is running and healthy. */
export async function* checkArchive(
  { directory, build, coverage, admin }: World,
  backups: readonly Backup[],
): AsyncGenerator<Finding> {
  const { archive } = await admin.read<{ readonly archive?: string }>('/v1/cluster');
  // Earlier builds have no continuous backup.
  if (archive === undefined) return;
  for (const { name, file } of backups) {
    const { head } = await openBackup(file);
    let bases: readonly number[] = [];
    await until('the archive has caught up', async () => {
      const [span] = await readSpans(openStore(archive));
      bases = span?.bases.map(({ index }) => index) ?? [];
      return (span?.lastIndex ?? 0) >= head.index;
    });
    if (bases.every((index) => index > head.index)) continue;
    const copy = join(directory, `${name}-replayed.jsonl.gz`);
    const { code, error } = await runCli(build, admin.options.servers[0]?.spec.url ?? '', '', [
      'backup',
      copy,
      '--archive',
      archive,
      '--as-of',
      `entry:${head.index}`,
    ]);
    // A full disk, a snapshot or an upgrade can leave a gap, which a later base backup must have closed.
    if (name === 'backup-under-faults' && /is missing.*The archive resumes/.test(error)) continue;
    const found = code === 0 ? (await openBackup(copy)).head.rowHash : error.trim();
    if (found === head.rowHash) coverage.add('checked', 'replayed-hashes');
    else
      yield {
        rule: 'backup',
        text: `${name}: entry ${head.index} has the state hash ${head.rowHash}, but its replay gives: ${found}`,
        circumstances: [],
      };
  }
}

/** A server's first step in its data directory, before it opens a port or writes a file. */
import type { Log } from '../base/telemetry.ts';
import { readIdentity, rejectForeign } from '../cluster/identity.ts';
import type { Disk } from '../store/disk.ts';
import { openSystemDisk } from '../store/system-disk.ts';
import { isUsedDirectory } from './directories.ts';
import { phases } from './phases.ts';
import type { ServerSettings } from './settings/read-settings.ts';

/** Migrates a single server's old data. Throws `directory-unusable` for a server of a cluster whose data is too old. */
export async function migrateData(settings: ServerSettings, log: Log): Promise<void> {
  const { dataDir } = settings;
  if (dataDir === '' || !isUsedDirectory(dataDir)) return;
  const unlocked = await openSystemDisk(dataDir, { lock: 'shared' });
  if (!(await mayNeedMigration(unlocked, settings).finally(() => unlocked.close()))) return;
  phases.starting('the check and migration of its data');
  const { migrateToStart } = await import('../migrations/migrate-directory.ts');
  const disk = await openSystemDisk(dataDir, { log });
  await migrateToStart({ disk, log }).finally(() => disk.close());
  phases.starting('its code to load');
}

async function mayNeedMigration(disk: Disk, { cluster, nodeName }: ServerSettings): Promise<boolean> {
  const { hasPendingCommit, isMarkedCurrent } = await import('../migrations/markers.ts');
  if (await hasPendingCommit(disk)) return true;
  if (await isMarkedCurrent(disk)) return false;
  const identity = await readIdentity(disk);
  if (identity === undefined || identity.clusterUuid === null) return false;
  rejectForeign(identity, { clusterName: cluster, nodeName }, disk.label);
  return true;
}

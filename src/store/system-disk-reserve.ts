/**
 * A file that holds back disk space, so that a server can start and delete data on a full disk. It is not released merely
 * because space is low: whatever is filling the disk would take that space too.
 */
import { randomBytes } from 'node:crypto';
import { open, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Log } from '../base/telemetry.ts';
import { bytesText } from '../base/text/disk-text.ts';
import { type DiskSpace, HYSTERESIS_FACTOR } from './disk-space.ts';
import { SystemDiskSpace } from './system-disk-space.ts';

const FILE = 'reserve';
const MIB = 2 ** 20;
/** Less than half of the default `min-free-mib`, so that releasing it on a full disk starts no new work. */
const BYTES_MAX = 48 * MIB;
/** With this much free, the reserve can wait, so that a short-lived server never writes it. */
const ROOMY = { freeBytes: 4 * 2 ** 30, delayMs: 600_000 } as const;

export interface ReserveCircumstances extends DiskSpace {
  readonly minFreeBytes: number;
  readonly uptimeMs: number;
}

/** Creates or completes the reserve, unless that would bring the disk close to a shortage. */
export async function keepReserve(directory: string, circumstances: ReserveCircumstances): Promise<void> {
  const { freeBytes, sizeBytes = Number.POSITIVE_INFINITY, minFreeBytes, uptimeMs } = circumstances;
  if (freeBytes >= ROOMY.freeBytes && uptimeMs < ROOMY.delayMs) return;
  const enoughBytes = HYSTERESIS_FACTOR * minFreeBytes;
  const wantedBytes = Math.min(BYTES_MAX, minFreeBytes, (sizeBytes - enoughBytes) / 3);
  const missingMib = Math.floor((wantedBytes - (await reservedBytes(directory))) / MIB);
  if (missingMib <= 0 || freeBytes - missingMib * MIB < enoughBytes) return;
  const file = await open(join(directory, FILE), 'a', 0o600);
  try {
    for (let mib = 0; mib < missingMib; mib += 1) {
      // A file system may compress zeros, and one large sync would delay those of the Raft log.
      await file.appendFile(randomBytes(MIB));
      await file.datasync();
    }
  } finally {
    await file.close();
  }
}

/** Call before the first write to the directory. */
export async function releaseReserveToStart(directory: string, log: Pick<Log, 'warn'>): Promise<void> {
  const bytes = await reservedBytes(directory);
  if (bytes > 0 && (await new SystemDiskSpace(directory).measure()).freeBytes < BYTES_MAX)
    await release(directory, `${bytesText(bytes)} to start on a nearly full disk`, log);
}

/** For a compaction that lacks space. Does nothing unless the compaction would free more than the reserve. */
export async function releaseReserveToCompact(
  directory: string,
  garbageBytes: number,
  log: Pick<Log, 'warn'> | undefined,
): Promise<void> {
  const bytes = await reservedBytes(directory);
  if (bytes > 0 && garbageBytes > bytes) await release(directory, `${bytesText(bytes)} to compact deleted data`, log);
}

async function release(directory: string, what: string, log: Pick<Log, 'warn'> | undefined): Promise<void> {
  await rm(join(directory, FILE), { force: true });
  log?.warn(`released the disk reserve of ${what}; it is re-created once there is enough space`);
}

async function reservedBytes(directory: string): Promise<number> {
  return (await stat(join(directory, FILE)).catch(() => null))?.size ?? 0;
}

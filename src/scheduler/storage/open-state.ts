/**
 * Opens the state at startup. A state that is corrupt or has diverged from the majority is replaced by an empty one,
 * which is rebuilt from this server's log or from the leader (decision 0024).
 *
 *   corrupt or distrusted state ──► pointer file switches to an empty one ──► rebuilt ──► old state removed
 *
 * The old state is kept until then because it may be the last copy. After a crash before the switch, the next start
 * finds the same corrupt state; after it, an empty state like a new server's.
 */
import { CodedError, messageOf } from '../../base/errors.ts';
import type { Log } from '../../base/telemetry.ts';
import type { StateSource } from '../../raft/log/log-open.ts';
import { RESTORE_REMEDY } from '../../store/damage.ts';
import { type DamageRecord, readDamage, writeDamage } from '../../store/damage-records.ts';
import type { Disk } from '../../store/disk.ts';
import { isCorruptionError } from '../../store/open-error.ts';
import type { CheckedStorage } from './checked-storage.ts';
import { stateMeta } from './snapshot.ts';
import {
  type OpenedStorage,
  openStateStorage,
  pointToState,
  readStateNames,
  replaceWithEmptyState,
} from './state-names.ts';
import { clearMarkers, findCorruption, noteBadBlocks } from './verify.ts';

export interface OpenedState extends OpenedStorage {
  /** The state is empty and replaces an unusable one. */
  readonly wasReset: boolean;
  /** The latest damage to this server's state, found now or earlier. */
  readonly damage: DamageRecord | null;
}

export interface OpeningOptions {
  readonly disk: Disk;
  readonly log: Log;
  readonly nowMs: number;
  /** Called only if the state is unusable. */
  readonly findSource: () => Promise<StateSource>;
}

/** Throws `directory-unusable` if the state is unusable and cannot be rebuilt. */
export async function openVerifiedState({ disk, log, nowMs, findSource }: OpeningOptions): Promise<OpenedState> {
  const names = await readStateNames(disk);
  const earlier = await readDamage(disk, 'state');
  const unhealed = earlier?.isHealed === false ? earlier : null;
  const { storage, fault } = await openAndVerify(disk, names.name);
  if (fault === null) {
    await clearMarkers(disk);
    // The state was rebuilt from the log without a snapshot, so the old one no longer needs to be kept.
    if (names.kept !== null && unhealed === null && stateMeta(storage).index > 0) await pointToState(disk, names.name);
    return {
      ...names,
      storage,
      wasReset: false,
      damage: unhealed ? await rechecked(unhealed, disk, names.name, storage) : earlier,
    };
  }
  await storage?.close();
  const found = `the state in ${disk.label}/${names.name} cannot be used: ${fault}`;
  const source = await findSource();
  if (source === 'nobody') throw unrecoverableError(found);
  const damage: DamageRecord = { part: 'state', cause: fault, foundMs: unhealed?.foundMs ?? nowMs, isHealed: false };
  await writeDamage(disk, damage, log);
  const fresh = await replaceWithEmptyState(disk, names);
  const from = source === 'log' ? 'the local log' : 'the leader';
  log.warn(`${found}. Rebuilding it from ${from}, and ${disk.label}/${fresh.kept} is kept until then. Check the disk`);
  await clearDistrust(disk);
  await clearMarkers(disk);
  return { ...fresh, wasReset: true, damage };
}

/** Verifies a state that was reported as damaged. After a false alarm, the record no longer refers to its storage. */
async function rechecked(
  record: DamageRecord,
  disk: Disk,
  name: string,
  storage: CheckedStorage,
): Promise<DamageRecord> {
  const { storage: damaged, ...report } = record;
  if (damaged !== name || (await findCorruption(disk, name, storage, true)) !== null) return record;
  return { ...report, cause: `${report.cause}; a second verification found nothing` };
}

type Verified =
  | { readonly storage: CheckedStorage; readonly fault: null }
  | { readonly storage: CheckedStorage | null; readonly fault: string };

async function openAndVerify(disk: Disk, name: string): Promise<Verified> {
  const distrust = await whyDistrusted(disk, name);
  if (distrust !== null) return { storage: null, fault: distrust };
  try {
    const isSuspect = await noteBadBlocks(disk, name);
    const { storage } = await openStateStorage(disk);
    return { storage, fault: await findCorruption(disk, name, storage, isSuspect) };
  } catch (error) {
    if (!isCorruptionError(error)) throw error;
    return { storage: null, fault: messageOf(error) };
  }
}

function unrecoverableError(found: string): CodedError {
  return new CodedError(
    'directory-unusable',
    `${found}. It cannot be rebuilt: the log is incomplete, and no other server can supply a copy. Check the disk, ` +
      RESTORE_REMEDY,
  );
}

/** Marker file with the name of a state that must not be used again, and the reason. */
const DISTRUST_FILE = 'distrusted-state';

export function distrustState(disk: Disk, name: string, why: string): Promise<void> {
  return disk.replaceFile(DISTRUST_FILE, Buffer.from(`${name}\n${why}`));
}

/** Returns why this state must not be used, or null if it may. */
export async function whyDistrusted(disk: Disk, name: string): Promise<string | null> {
  const noted = await disk.readFile(DISTRUST_FILE);
  if (noted === undefined || noted.length === 0) return null;
  const [distrusted, why = ''] = Buffer.from(noted).toString('utf8').split('\n');
  if (distrusted === name) return why;
  // A stale marker: the process crashed after replacing that state and before clearing the file.
  await clearDistrust(disk);
  return null;
}

/** Clears the marker. This must happen before a snapshot is installed, which may reuse the name. */
function clearDistrust(disk: Disk): Promise<void> {
  return disk.replaceFile(DISTRUST_FILE, new Uint8Array());
}

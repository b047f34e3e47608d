/** Keeps the latest damage to each part of a data directory in a small file, because healing takes a restart. */
import { messageOf } from '../base/errors.ts';
import { failsCrc, withCrc } from '../base/json/checked-json.ts';
import type { Log } from '../base/telemetry.ts';
import { type DamagedPart, type DamageReport, isDamageReport } from './damage.ts';
import type { Disk } from './disk.ts';

export interface DamageRecord extends DamageReport {
  /** The name of the damaged state's storage, if the server was still using it. */
  readonly storage?: string;
}

/** Returns null if there is no record, or if it is itself damaged. */
export async function readDamage(disk: Disk, part: DamagedPart): Promise<DamageRecord | null> {
  const content = await disk.readFile(`damage-${part}`);
  if (content === undefined) return null;
  try {
    const { crc, ...record } = JSON.parse(Buffer.from(content).toString('utf8'));
    return isDamageReport(record) && !failsCrc({ ...record, crc }) ? record : null;
  } catch {
    return null;
  }
}

/** Never rejects: the disk is already suspect, and healing must not depend on the record. */
export function writeDamage(disk: Disk, record: DamageRecord, log: Log): Promise<void> {
  return disk
    .replaceFile(`damage-${record.part}`, Buffer.from(JSON.stringify(withCrc(record))))
    .catch((error: unknown) => log.warn(`the damage could not be recorded: ${messageOf(error)}`));
}

/**
 * Opens a store that a node can do without: its old output, or its outbox. A damaged one is set aside as `NAME.damaged`,
 * which replaces any earlier one, and is deleted by the first start after its report has expired.
 *
 *   damage found while running ──► recorded ──► the process ends ──► the next start sets the store aside
 */
import type { Clock } from '../base/clock.ts';
import { CodedError, messageOf } from '../base/errors.ts';
import type { Log } from '../base/telemetry.ts';
import { type DamageReport, damageText, isCurrent } from './damage.ts';
import { readDamage, writeDamage } from './damage-records.ts';
import type { DamageStatus } from './damage-status.ts';
import type { Disk } from './disk.ts';
import { corruptionError, isCorruptionError } from './open-error.ts';
import { isStorageKey, type Storage } from './storage.ts';

export interface ExpendableOptions {
  readonly disk: Disk;
  readonly memoryBytes: number;
  readonly clock: Clock;
  readonly log: Log;
  readonly damage: Pick<DamageStatus, 'update'>;
  readonly onStopProcess: (error: unknown, actor: string) => void;
}

export async function openExpendableStore(part: 'output' | 'node', options: ExpendableOptions): Promise<Storage> {
  const { disk, memoryBytes, clock, log, damage } = options;
  const reportOf = (error: unknown): DamageReport => ({
    part,
    cause: messageOf(error),
    foundMs: clock.now(),
    isHealed: false,
  });
  const stop = async (error: unknown): Promise<void> => {
    const report = reportOf(error);
    await writeDamage(disk, report, log);
    options.onStopProcess(
      new CodedError('storage-failed', `${damageText(report)}. The next start sets it aside`),
      part,
    );
  };
  const open = async (): Promise<Storage> => guarded(await disk.openStorage(part, memoryBytes), stop);
  const replace = async (report: DamageReport): Promise<Storage> => {
    damage.update(await setAside(disk, report, log));
    return open();
  };
  const earlier = await readDamage(disk, part);
  if (earlier?.isHealed === false) return replace(earlier);
  if (earlier !== null && isCurrent(earlier, clock.now())) damage.update(earlier);
  else if (earlier !== null) await disk.removeStorage(`${part}.damaged`);
  try {
    return await open();
  } catch (error) {
    if (!isCorruptionError(error)) throw error;
    return replace(reportOf(error));
  }
}

/** The store must be closed. Returns the report as it was recorded. */
export async function setAside(disk: Disk, report: DamageReport, log: Log): Promise<DamageReport> {
  const [healed, aside] = [{ ...report, isHealed: true }, `${report.part}.damaged`];
  await disk.moveStorage(report.part, aside);
  await writeDamage(disk, healed, log);
  log.warn(`${damageText(healed)}. Check the disk; you can delete ${disk.label}/${aside}`);
  return healed;
}

/** Keeps damage from the caller, which would end the process before it is recorded. Its scan or write never completes. */
function guarded(storage: Storage, stop: (error: unknown) => Promise<void>): Storage {
  let isStopping = false;
  const stopsFor = (error: unknown): boolean => {
    if (!isCorruptionError(error)) return false;
    if (!isStopping) void stop(error);
    isStopping = true;
    return true;
  };
  return {
    get(key) {
      try {
        return storage.get(key);
      } catch (error) {
        if (stopsFor(error)) return undefined;
        throw error;
      }
    },
    scan: (range, done) =>
      storage.scan(range, (error, rows) => {
        const failure = rows.every(({ key }) => isStorageKey(key)) ? error : corruptionError('a key is invalid');
        if (!stopsFor(failure)) done(error, rows);
      }),
    write: (batch, done) =>
      storage.write(batch, (error) => {
        if (!stopsFor(error)) done(error);
      }),
    fileBytes: async (from, to) => storage.fileBytes?.(from, to) ?? 0,
    snapshot: (starts) => storage.snapshot(starts),
    startReclaiming: () => storage.startReclaiming?.(),
    close: () => storage.close(),
  };
}

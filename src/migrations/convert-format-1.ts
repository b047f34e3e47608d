/** Converts states and backups from data format 1 to format 2. The result depends only on the old rows. */
import { promisify } from 'node:util';
import { messageOf } from '../base/errors.ts';
import type { Row, Storage } from '../store/storage.ts';
import { loadFormat1Replayer, loadLevel17Replayer, SWITCH_LEVEL } from './replayers.ts';

/**
 * `source` must be flushed, and at level 10 with its waits indexed, or halted at the switch entry. `destination` must be
 * empty, and ends up flushed, at the same entry and at level 11. Throws `storage-failed` if the rows of `source` do not
 * match its hash.
 */
export async function convertFormat1(
  source: Storage,
  destination: Storage,
  onProgress?: (rows: number) => void,
): Promise<void> {
  const [format1, converter] = [loadFormat1Replayer(), loadLevel17Replayer()];
  const old = format1.readRows(source);
  const writer = converter.openWriter(old, destination);
  // At most one entry per concurrency key.
  const unsettled = new Set<string>();
  let rows = 0;
  for await (const page of old.pages()) {
    for (const { key, value } of page) {
      if (!converter.ownersOf(key).includes(key)) continue;
      const row = writer.decode(value);
      converter.syncRow(writer, key, row);
      const unsettledKey = converter.unsettledKeyOf(writer, key, row);
      if (unsettledKey !== undefined) unsettled.add(unsettledKey);
      if (writer.isFull) await writer.flush();
    }
    rows += page.length;
    onProgress?.(rows);
  }
  for (const key of unsettled) {
    for (const _step of converter.settleKey(writer, key)) if (writer.isFull) await writer.flush();
    if (writer.isFull) await writer.flush();
  }
  writer.state.meta = { ...writer.state.meta, featureLevel: SWITCH_LEVEL };
  await writer.flush();
}

/** Adds the next rows of a backup to `destination`. Call it for each batch, in key order, starting with an empty storage. */
export async function convertBackupRows(
  rows: readonly Row[],
  destination: Storage,
  report: (key: string, problem: string) => void,
): Promise<void> {
  const converter = loadLevel17Replayer();
  // Each batch has its own state, so no cache outlives it.
  const state = converter.openState(destination);
  for (const { key, value } of rows) {
    try {
      const row = converter.decodeRow(value);
      if (row.type !== 'meta') converter.restoreOldRow(state, key, row);
      else state.meta = { ...converter.convertMeta({ state, events: [] }, row), featureLevel: SWITCH_LEVEL };
    } catch (error) {
      // If the storage has failed, so does the flush.
      report(key, `cannot be converted from data format 1 (${messageOf(error)})`);
    }
  }
  await promisify(state.flush.bind(state))();
}

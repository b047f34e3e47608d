/** Invariants of the payloads and results that are stored in parts. */
import { parseAttemptId, partsOfRun } from '../../jobs/ids.ts';
import type { RunOverrides } from '../../jobs/run.ts';
import { hashRow } from '../state/core/row-hash.ts';
import { isPurgeUndoable } from '../state/events/payload-quota.ts';
import { entryOf } from '../state/events/payload-store.ts';
import {
  FOLLOW_UP,
  type PayloadEntry,
  type PayloadPartRow,
  type PayloadsRow,
  type PinnedPayloadRow,
} from '../state/model/payload-rows.ts';
import { encodeRow } from '../state/model/row-bytes.ts';
import { keys } from '../state/model/row-keys.ts';
import { hasEnded, type RunRow } from '../state/model/run-row.ts';
import type { Checks, Inspection } from './inspection.ts';

export const PAYLOAD_CHECKS = { payloads: checkList, pinnedPayload: checkPinned, payload: checkPart } satisfies Checks;

const [PINNED, PINNED_BYTES] = ['pinned payloads', 'bytes of pinned payloads'];

export function checkPayloadsOfRun(inspection: Inspection, run: RunRow, uid: string): void {
  const [, key] = partsOfRun(run.id);
  // The payload of an ended run may have been evicted, even that of a kept failure if it was stored before level 17.
  if (!hasEnded(run)) expectPayload(inspection, uid, key, run.change);
  for (let index = 0; index < (run.attempt?.resultParts ?? 0); index += 1)
    if (inspection.need(keys.payload(uid, key, index)) === undefined) return;
}

/** `holder` is as in `PayloadEntry.runs`. A deleted job loses its payloads before its runs. */
export function expectPayload(inspection: Inspection, uid: string, holder: string, overrides?: RunOverrides): void {
  const id = overrides?.storedPayload?.id;
  if (id === undefined || !inspection.hasJob(uid)) return;
  const entry = entryOf(inspection, uid, id);
  inspection.expect(entry?.runs.includes(holder) === true, `has a payload that ${keys.payloads(uid)} does not keep`);
}

function checkList(inspection: Inspection, { payloads, pinned }: PayloadsRow, uid: string): void {
  for (const entry of payloads) checkEntry(inspection, entry, uid);
  inspection.claim(PINNED, pinned?.count ?? 0);
  inspection.claim(PINNED_BYTES, pinned?.bytes ?? 0);
}

function checkPinned(inspection: Inspection, { entry }: PinnedPayloadRow, uid: string): void {
  checkEntry(inspection, entry, uid);
  inspection.expectEntry(keys.pinnedPayloads(uid), entry.id);
  inspection.count(keys.payloads(uid), PINNED);
  for (const total of [keys.payloads(uid), keys.meta]) inspection.count(total, PINNED_BYTES, entry.storedBytes);
  const isNeeded = entry.runs.some((key) => {
    const run = inspection.get(keys.run(uid, key));
    if (run === undefined || !hasEnded(run) || isPurgeUndoable(run)) return true;
    // The row of a failure also exists while a purge is about to remove its run.
    return run.failure !== undefined && inspection.get(keys.failure(uid, run.failure)) !== undefined;
  });
  inspection.expect(isNeeded || !inspection.hasJob(uid), 'is pinned, but none of its runs needs it');
}

function checkEntry(inspection: Inspection, { id, parts, storedBytes, runs, hashes }: PayloadEntry, uid: string): void {
  for (const run of runs) if (run !== FOLLOW_UP) inspection.need(keys.run(uid, run));
  let bytes = 0;
  for (let index = 0; index < parts; index += 1) {
    const key = keys.payload(uid, id, index);
    const part = inspection.own(key);
    if (part === undefined) return;
    if (hashes !== undefined && hashes[index] !== hashRow(key, encodeRow(part)))
      inspection.report("does not match its hash in the payload's entry", key);
    bytes += part.data.length;
  }
  inspection.expect(bytes === storedBytes, `counts ${storedBytes} bytes for payload ${id}, but it has ${bytes}`);
}

/** The parts of a result may have gaps until its attempt has finished. */
function checkPart(inspection: Inspection, { execution }: PayloadPartRow): void {
  if (execution === undefined) return inspection.expectOwner();
  const run = inspection.need(keys.runById(parseAttemptId(execution)?.run ?? ''));
  if (run !== undefined) inspection.expect(Number(inspection.suffix) < (run.resultRows ?? 0), 'is unknown to its run');
}

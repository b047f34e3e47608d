/** Invariants of the payloads and results that are stored in parts. */
import { parseExecutionId, partsOfRun } from '../../jobs/ids.ts';
import type { RunOverrides } from '../../jobs/run.ts';
import { FOLLOW_UP } from '../state/events/stored-payloads.ts';
import type { PayloadEntry, PayloadPartRow } from '../state/model/payload-rows.ts';
import { keys } from '../state/model/row-keys.ts';
import { hasEnded, type RunRow } from '../state/model/run-row.ts';
import type { Checks, Inspection } from './inspection.ts';

export const PAYLOAD_CHECKS = {
  payloads: (inspection, { payloads }, uid) => {
    for (const entry of payloads) checkEntry(inspection, entry, uid);
  },
  payload: checkPart,
} satisfies Checks;

export function checkPayloadsOfRun(inspection: Inspection, run: RunRow, uid: string): void {
  const [, key] = partsOfRun(run.id);
  // The payload of an ended run may have been evicted.
  if (!hasEnded(run)) expectPayload(inspection, uid, key, run.change);
  for (let index = 0; index < (run.attempt?.resultParts ?? 0); index += 1)
    if (inspection.need(keys.payload(uid, key, index)) === undefined) return;
}

/** `holder` is as in `PayloadEntry.runs`. A deleted job loses its payloads before its runs. */
export function expectPayload(inspection: Inspection, uid: string, holder: string, change?: RunOverrides): void {
  const id = change?.storedPayload?.id;
  if (id === undefined || !inspection.hasJob(uid)) return;
  const entry = inspection.get(keys.payloads(uid))?.payloads.find((one) => one.id === id);
  inspection.expect(entry?.runs.includes(holder) === true, `has a payload that ${keys.payloads(uid)} does not keep`);
}

function checkEntry(inspection: Inspection, { id, parts, storedBytes, runs }: PayloadEntry, uid: string): void {
  for (const run of runs) if (run !== FOLLOW_UP) inspection.need(keys.run(uid, run));
  let bytes = 0;
  for (let index = 0; index < parts; index += 1) {
    const part = inspection.own(keys.payload(uid, id, index));
    if (part === undefined) return;
    bytes += part.data.length;
  }
  inspection.expect(bytes === storedBytes, `counts ${storedBytes} bytes for payload ${id}, but it has ${bytes}`);
}

/** The parts of a result may have gaps until its attempt has finished. */
function checkPart(inspection: Inspection, { execution }: PayloadPartRow): void {
  if (execution === undefined) return inspection.expectOwner();
  const run = inspection.need(keys.runById(parseExecutionId(execution)?.run ?? ''));
  if (run !== undefined) inspection.expect(Number(inspection.suffix) < (run.resultRows ?? 0), 'is unknown to its run');
}

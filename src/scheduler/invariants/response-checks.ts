/** Invariants of stored responses: each is in the expiry list, or counts the runs and batches that will release it. */
import type { RequestRow } from '../state/model/request-row.ts';
import { keys } from '../state/model/row-keys.ts';
import type { RunRow } from '../state/model/run-row.ts';
import type { Checks, Inspection } from './inspection.ts';

export const RESPONSE_CHECKS = { request: checkResponse } satisfies Checks;

const AWAITED = 'awaited runs and batches';

export function countInResponse(inspection: Inspection, scope: string | undefined): void {
  if (scope !== undefined) inspection.count(keys.request(scope), AWAITED);
}

/** Takes a run that has not ended. Not every response counts its runs, and runs restored before level 13 have none. */
export function countRunInResponse(inspection: Inspection, { request }: RunRow): void {
  if (request !== undefined && inspection.get(keys.request(request))?.open !== undefined)
    countInResponse(inspection, request);
}

function checkResponse(inspection: Inspection, row: RequestRow): void {
  const { open = 0, parts = [], isPart, isAside, newer, atMs } = row;
  inspection.claim(AWAITED, open);
  for (const part of parts) inspection.own(keys.request(part));
  if (isPart === true) return inspection.expectOwner();
  if (isAside === true) return inspection.expect(row.open !== 0, 'will never expire');
  inspection.expectOwner();
  inspection.count(keys.meta, 'stored responses');
  const isInOrder =
    newer === null
      ? inspection.key === keys.request(inspection.get(keys.meta)?.requestNewest ?? '')
      : atMs <= (inspection.own(keys.request(newer))?.atMs ?? atMs);
  inspection.expect(isInOrder, 'is out of order');
}

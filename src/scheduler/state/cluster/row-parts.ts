/** Collects the parts of a backup row that is too large for one log entry. One row is collected at a time. */
import type { State } from '../core/state.ts';
import type { Restoring, RowPart } from '../model/meta-fields.ts';
import type { PayloadPartRow } from '../model/payload-rows.ts';
import { keys } from '../model/row-keys.ts';

/** Whether all earlier parts of its row have arrived. A part may be repeated. */
export function isPartInOrder({ parts }: Restoring, { key, index }: RowPart): boolean {
  return parts === undefined ? index === 0 : parts.key === key && index <= parts.count;
}

export function stagePart(state: State, restoring: Restoring, { key, index, data }: RowPart): void {
  state.put(keys.restorePart(index), { type: 'payload', data });
  const count = Math.max(index + 1, restoring.parts?.count ?? 0);
  state.meta = { ...state.meta, restoring: { ...restoring, parts: { key, count } } };
}

/** Returns the text of the row that ends with this part. */
export function joinRow(state: State, { index: length, data }: RowPart): string {
  const staged = Array.from({ length }, (_, index) => (state.get(keys.restorePart(index)) as PayloadPartRow).data);
  return Buffer.concat([...staged, data].map((part) => Buffer.from(part, 'base64'))).toString();
}

export function dropParts(state: State): void {
  if (state.meta.restoring?.parts === undefined) return;
  const { parts, ...restoring } = state.meta.restoring;
  for (let index = 0; index < parts.count; index += 1) state.delete(keys.restorePart(index));
  state.meta = { ...state.meta, restoring };
}

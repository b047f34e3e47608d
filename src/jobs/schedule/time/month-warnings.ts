export { withMonthHint } from './months.ts';

/** A capital `M` is refused, so nothing is left to warn about. */
export function monthWarnings(_field: string, _value: unknown): readonly string[] {
  return [];
}

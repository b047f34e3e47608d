/** Sets the end of a calendar, for `calendar put` and `apply`. */
import { CodedError } from '../../../base/errors.ts';
import { declaredEnd } from '../../../jobs/schedule/calendar-end.ts';

export function withEnd(closed: readonly string[], end: string): readonly string[] {
  const line = `# ends: ${end}`;
  if (declaredEnd(line) === undefined)
    throw new CodedError('invalid', `--ends ${end}: must be a date such as 2027-12-31, or never`);
  return [...closed.filter((text) => declaredEnd(text) === undefined), line];
}

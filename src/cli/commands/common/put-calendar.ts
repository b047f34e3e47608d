/** Saves a calendar, for `calendar put` and `apply`. */
import { CodedError } from '../../../base/errors.ts';
import { declaredEnd } from '../../../jobs/schedule/calendar-end.ts';
import { withoutPeriods } from '../../../jobs/schedule/closed-period.ts';
import type { Ask, Reply } from './typed-calls.ts';

/** Servers below feature level 10 refuse periods, so they get the same time as days and hours. */
export async function putCalendar(ask: Ask, name: string, closed: readonly string[]): Promise<Reply<'calendar-put'>> {
  const [body, plain] = [JSON.stringify({ closed }), JSON.stringify({ closed: withoutPeriods(closed) })];
  try {
    return await ask({ operation: 'calendar-put', name, body });
  } catch (error) {
    const isRefused = error instanceof CodedError && (error.code === 'invalid' || error.code === 'conflict');
    if (!isRefused || plain === body) throw error;
    return ask({ operation: 'calendar-put', name, body: plain });
  }
}

export function withEnd(closed: readonly string[], end: string): readonly string[] {
  const line = `# ends: ${end}`;
  if (declaredEnd(line) === undefined)
    throw new CodedError('invalid', `--ends ${end}: must be a date such as 2027-12-31, or never`);
  return [...closed.filter((text) => declaredEnd(text) === undefined), line];
}

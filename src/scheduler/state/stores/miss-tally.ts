/** Keeps a queue's tally of missed times in step with its schedules, so that attention costs one read. */

import { isSameJson } from '../../../base/json/same-json.ts';
import { DAY_MS } from '../../../base/time-units.ts';
import type { State } from '../core/state.ts';
import { keys } from '../model/row-keys.ts';
import { scheduleSummary } from '../model/schedule-lookup.ts';
import { ATTENTION_DAYS, joinMisses } from '../model/schedule-misses.ts';
import type { ScheduleFire, ScheduleRow } from '../model/schedule-rows.ts';

/** Replaces the share of `before` with the misses among `fires`. Returns the row's new `isTallied`. */
export function tallyMisses(
  state: State,
  uid: string,
  before: ScheduleRow | undefined,
  fires: readonly ScheduleFire[],
): true | undefined {
  const [removed, added] = [before?.fires.filter(isOwed) ?? [], fires.filter(isOwed)];
  if (removed.length + added.length === 0) return undefined;
  if (before?.isTallied && isSameJson(removed, added)) return true;
  const summary = scheduleSummary(state, uid);
  if (summary === undefined) return undefined;
  let { missed, missedDays, ...rest } = summary;
  const days = new Map(missedDays?.map((one) => [one.day, one]));
  for (const { lastMs, count } of removed) {
    const known = before?.isTallied && days.get(Math.floor(lastMs / DAY_MS));
    if (known && known.count > count) days.set(known.day, { ...known, count: known.count - count });
    else if (known) days.delete(known.day);
    // Misses stored before level 13 move into the tally when their schedule is next written.
    else if (!before?.isTallied && missed !== undefined && lastMs >= missed.firstMs)
      missed = missed.count > count ? { ...missed, count: missed.count - count } : undefined;
  }
  for (const fire of added) {
    const day = Math.floor(fire.lastMs / DAY_MS);
    days.set(day, { day, ...joinMisses(days.get(day) ?? { ...fire, count: 0 }, fire) });
  }
  const firstDay = Math.max(...days.keys()) - ATTENTION_DAYS;
  const newest = Array.from({ length: ATTENTION_DAYS + 1 }, (_none, place) => days.get(firstDay + place) ?? []).flat();
  // An undefined field would keep its position only in a cached row, and the servers' bytes would differ.
  state.put(keys.schedules(uid), {
    ...rest,
    ...(missed && { missed }),
    ...(newest.length > 0 && { missedDays: newest }),
  });
  return added.length > 0 || undefined;
}

export function isOwed({ outcome, isMadeUp }: ScheduleFire): boolean {
  return outcome === 'missed' && isMadeUp !== true;
}

/** Decides from weekly samples whether anything keeps growing. */
import { PAGE_DAYS, PAGES_MAX } from '../../src/scheduler/state/model/statistics-rows.ts';
import type { Sample } from './measure.ts';

/** By then, every retention period and count of the workload has been reached, except that of job statistics. */
const WARM_UP_DAYS = 42;
/** By then, even a monthly job has dropped its first page. */
const STATISTICS_WARM_UP_DAYS = (PAGES_MAX + 1) * PAGE_DAYS;
/** With fewer samples after the warm-up, noise looks like a trend. */
export const GROWTH_DAYS_MIN = STATISTICS_WARM_UP_DAYS + 3 * PAGE_DAYS;
/** These folders shrink only by whole segments or compactions, of which this workload causes too few for a trend. */
const STORE = /^\w+\/(log\.journal|state|output|node) /;
const STORE_MAX = { bytes: 64 * 1024 * 1024, files: 40 };
/** A node writes its disk reserve after ten minutes of real time, which can be on any day. */
const RESERVE = /^\w+\/reserve bytes$/;
const RESERVE_BYTES_MAX = 48 * 1024 * 1024;

export function growthProblems(samples: readonly Sample[]): readonly string[] {
  const names = new Set(samples.flatMap(({ sizes }) => Object.keys(sizes)));
  return [...names].flatMap((name) => {
    const warmUpDays = name.startsWith('statistics') ? STATISTICS_WARM_UP_DAYS : WARM_UP_DAYS;
    const values = samples.filter(({ day }) => day >= warmUpDays).map(({ sizes }) => sizes[name] ?? 0);
    return isBounded(name, values) ? [] : [`${name} grow: ${values.join(' ')}`];
  });
}

/** Compares the lowest of the last third with the highest of the first. Bytes rise a little, as IDs and counters get longer. */
function isBounded(name: string, values: readonly number[]): boolean {
  const isBytes = name.endsWith(' bytes');
  if (RESERVE.test(name)) return Math.max(...values) <= RESERVE_BYTES_MAX;
  if (STORE.test(name)) return Math.max(...values) <= (isBytes ? STORE_MAX.bytes : STORE_MAX.files);
  const third = Math.floor(values.length / 3);
  const early = Math.max(...values.slice(0, third));
  const late = Math.min(...values.slice(-third));
  return late <= (isBytes ? early * 1.1 + 256 : early + 2);
}

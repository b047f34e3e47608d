/** Formats the parts of row keys. */

const LONE_SURROGATE = /\p{Surrogate}/gu;
const UNRESERVED = /^[\w.-]*$/;

/** Replaces lone surrogates, on which `encodeURIComponent` throws. No job has such a name. */
export function escaped(name: string): string {
  return UNRESERVED.test(name) ? name : encodeURIComponent(name.replace(LONE_SURROGATE, '\ufffd'));
}

/** Zero-pads a number so that lexicographic order equals numeric order. */
export function padded(value: number, width: number): string {
  return String(value).padStart(width, '0');
}

/** Locates a queue schedule. The first schedule with a key has no `variant`, and those of other types have their type. */
export interface ScheduleId {
  readonly key: string;
  readonly variant?: string | undefined;
}

/** A space sorts before any character of an escaped name, so the schedules with one key are adjacent. */
export function scheduleName({ key, variant }: ScheduleId): string {
  return variant === undefined ? escaped(key) : `${escaped(key)} ${escaped(variant)}`;
}

export function parseScheduleName(name: string): ScheduleId {
  const [key = '', variant] = name.split(' ').map(decodeURIComponent);
  return { key, variant };
}

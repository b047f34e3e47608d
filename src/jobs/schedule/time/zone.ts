/**
 * Represents a time zone as periods of constant UTC offset, and defines the port that supplies real zones
 * (`intl-zones.ts`). Schedule arithmetic walks these periods, so DST gaps, repeated hours and skipped days need no
 * special cases.
 *
 *   offsetsMs[0] │ offsetsMs[1] │ … │ offsetsMs[n]
 *        transitionsMs[0]  transitionsMs[1]  …        (a transition belongs to the period after it)
 */
export interface ZoneTable {
  /** The canonical name. Node versions disagree on which alias is canonical, so never put it in replicated state. */
  readonly zone: string;
  /** Ascending, whole seconds. */
  readonly transitionsMs: readonly number[];
  /** Local time minus UTC, in whole seconds. Has one more entry than `transitionsMs`. */
  readonly offsetsMs: readonly number[];
}

export interface Zones {
  /** The tzdata version, such as `2025c`. Tables of the same version are identical everywhere. */
  readonly version: string;
  /** Where the data comes from: Node, or a system directory. */
  readonly source: string;
  /** Returns undefined for an unknown zone. `zone-names.ts` decides which names a job may use. */
  table(zone: string): ZoneTable | undefined;
  /** Names for suggestions, at least one per zone. */
  readonly names: readonly string[];
}

/** Compares tzdata versions. An unknown version is older than any known one. */
export function isNewerData(version: string, than: string): boolean {
  return RELEASE.test(version) && (!RELEASE.test(than) || version > than);
}

const RELEASE = /^\d{4}[a-z]$/;

export const UTC: ZoneTable = { zone: 'UTC', transitionsMs: [], offsetsMs: [0] };

/** Returns the index of the period that contains the instant. */
export function offsetPeriodAt(table: Pick<ZoneTable, 'transitionsMs'>, instantMs: number): number {
  let low = 0;
  let high = table.transitionsMs.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((table.transitionsMs[middle] as number) <= instantMs) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function periodOffsetMs(table: ZoneTable, period: number): number {
  return table.offsetsMs[period] as number;
}

/** The first instant of a period; -Infinity for the first period. */
export function periodStartMs(table: ZoneTable, period: number): number {
  return table.transitionsMs[period - 1] ?? Number.NEGATIVE_INFINITY;
}

/** The first instant after a period; Infinity for the last period. */
export function periodEndMs(table: ZoneTable, period: number): number {
  return table.transitionsMs[period] ?? Number.POSITIVE_INFINITY;
}

/** Local time minus UTC at an instant. */
export function offsetAt(table: ZoneTable, instantMs: number): number {
  return periodOffsetMs(table, offsetPeriodAt(table, instantMs));
}

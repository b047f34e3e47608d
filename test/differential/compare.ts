/** Compares the JSON of the two builds, and tracks which of their IDs correspond. */
import { isDeepStrictEqual } from 'node:util';
import type { IntendedDifference } from './intended.ts';

/** The released grammar, which old agents parse. Captures a run or workflow ID, its cause, and an attempt's suffix. */
const RUN_ID = /^((?:(?:0|[1-9a-z][0-9a-z]{0,9})-){2}(?:s[1-9]\d{0,15}|([hpbew])[a-z2-7]{26}))(-\d+-\d+)?$/;
const BATCH_ID = /^m[0-9a-z]+$/;
/** The grammar of other IDs, by field. */
const OTHER_IDS: Readonly<Record<string, RegExp>> = {
  id: BATCH_ID,
  batch: BATCH_ID,
  uid: /^[0-9a-z]{1,10}-[0-9a-z]{1,10}$/,
  node: /^[0-9a-f]{32}$/,
};
const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z$/;
const RUN_NUMBER = /^#\d{19}$/;

/** The application's own data, to which a build may add nothing. */
const EXACT_FIELDS = new Set(['payload', 'input', 'inputs', 'result']);
/** Only the types of these fields are compared. */
const PROSE_FIELDS = new Set(['why', 'detail', 'title', 'message', 'meaning', 'warnings', 'skipped_because']);
const MEASURED_FIELDS = new Set(['took_ms', 'duration_ms', 'fence', 'modified_index']);

const DAY_MS = 86_400_000;
const TOKYO_OFFSET_MS = 9 * 3_600_000;
/** Generous for a loaded machine, and well below the hour by which the sequences' delays differ. */
const CLOCK_TOLERANCE_MS = 600_000;

export class Comparer {
  readonly #intended: readonly IntendedDifference[];
  /** The current build's IDs by those of the release. */
  #ids = new Map<string, string>();

  constructor(intended: readonly IntendedDifference[] = []) {
    this.#intended = intended;
  }

  /** Returns a line per difference. Only a comparison without differences pairs new IDs. */
  compare(released: unknown, current: unknown, location: string): readonly string[] {
    const previousIds = new Map(this.#ids);
    const lines = this.#differences(released, current, location, '').filter(
      (text) => !this.#intended.some(({ line }) => line.test(text)),
    );
    if (lines.length > 0) this.#ids = previousIds;
    return lines;
  }

  /** Replaces the release's IDs in a request path with those of the current build. */
  translate(path: string): string {
    return path.replace(/[0-9a-z-]+/g, (word) => this.#ids.get(word) ?? word);
  }

  #differences(released: unknown, current: unknown, location: string, field: string): readonly string[] {
    const differenceUnless = (isSame: boolean): readonly string[] =>
      isSame ? [] : [`${location}: released ${show(released)}, current ${show(current)}`];
    if (EXACT_FIELDS.has(field)) return differenceUnless(isDeepStrictEqual(released, current));
    if (field === 'warnings' && warnsOnlyOfNoWorker(released)) return [];
    if (typeOf(released) !== typeOf(current)) return differenceUnless(false);
    if (PROSE_FIELDS.has(field) || MEASURED_FIELDS.has(field)) return [];
    if (field === 'enqueued_ms')
      return differenceUnless(Math.abs(Number(released) - Number(current)) <= CLOCK_TOLERANCE_MS);
    if (Array.isArray(released) && Array.isArray(current)) {
      if (released.length !== current.length)
        return this.#differences(released.length, current.length, `${location}.length`, '');
      return released.flatMap((item, index) => this.#differences(item, current[index], `${location}[${index}]`, field));
    }
    if (typeof released === 'string') return differenceUnless(this.#isSameText(released, current as string, field));
    if (typeof released !== 'object' || released === null) return differenceUnless(released === current);
    // The current build may add fields.
    return Object.entries(released).flatMap(([name, value]) =>
      this.#differences(value, (current as Record<string, unknown>)[name], `${location}.${name}`, name),
    );
  }

  #isSameText(released: string, current: string, field: string): boolean {
    const [releasedId, currentId] = [RUN_ID.exec(released), RUN_ID.exec(current)];
    if (releasedId !== null)
      return (
        currentId !== null &&
        releasedId[2] === currentId[2] &&
        releasedId[3] === currentId[3] &&
        this.#pair(String(releasedId[1]), String(currentId[1]))
      );
    const grammar = OTHER_IDS[field];
    if (grammar?.test(released)) return grammar.test(current) && this.#pair(released, current);
    if (RUN_NUMBER.test(released)) return RUN_NUMBER.test(current);
    if (TIME.test(released)) return TIME.test(current) && isSameTime(released, current, CLOCK_TOLERANCE_MS);
    if (field === 'logical_date') return isSameTime(released, current, isJustAfterMidnight() ? DAY_MS : 0);
    // A reason is either one word, such as `overlap`, or a sentence.
    if (field === 'reason' && released.includes(' ')) return current !== '';
    return released === current;
  }

  /** Returns false if either ID already corresponds to another. */
  #pair(released: string, current: string): boolean {
    if (!this.#ids.has(released) && ![...this.#ids.values()].includes(current)) this.#ids.set(released, current);
    return this.#ids.get(released) === current;
  }
}

/** A time more than a month away comes from a request or a schedule and not from the clock, so it must be equal. */
function isSameTime(released: string, current: string, toleranceMs: number): boolean {
  const releasedMs = Date.parse(released);
  const isFixed = Math.abs(releasedMs - Date.now()) > 30 * DAY_MS;
  return Math.abs(releasedMs - Date.parse(current)) <= (isFixed ? 0 : toleranceMs);
}

/** In Tokyo, the jobs' time zone. The two builds may then have received the same request on different days. */
function isJustAfterMidnight(): boolean {
  return (Date.now() + TOKYO_OFFSET_MS) % DAY_MS < CLOCK_TOLERANCE_MS;
}

/** That warning depends on timing: a worker's session closes a moment after its last attempt has ended. */
function warnsOnlyOfNoWorker(warnings: unknown): boolean {
  return Array.isArray(warnings) && warnings.length === 1 && String(warnings[0]).startsWith('no worker is connected');
}

function typeOf(value: unknown): string {
  return value === null ? 'null' : Array.isArray(value) ? 'array' : typeof value;
}

function show(value: unknown): string {
  return JSON.stringify(value)?.slice(0, 300) ?? 'absent';
}

/** Applies what the last leader of data format 1 proposed before it switched formats: level 10, and an index of all waits. */
import { partsOfRun } from '../jobs/ids.ts';
import type { StateEvent } from '../scheduler/state/model/event.ts';
import type { Format1Replayer, Format1State } from './replayers.ts';

interface OldWait {
  readonly run: string;
  readonly ordinal: number | null;
  readonly fromMs: number;
  /** Absent until the wait is indexed. */
  readonly phase?: string;
}

const ITEMS_PER_COMMAND = 200;
/** Below level 10, a run behind a concurrency key has a timer that never fires. */
const NEVER_TIMERS = 'later/253402214400000/';

/** The commands follow the state's last entry, in `term`. No cluster time passes. */
export async function endFormat1(replayer: Format1Replayer, state: Format1State, term: number): Promise<void> {
  const apply = (command: { readonly type: string; readonly [field: string]: unknown }): readonly StateEvent[] => {
    const { appliedIndex, loggedMs } = state.meta;
    return replayer.apply(state, { index: appliedIndex + 1, term }, { ...command, nowMs: loggedMs });
  };
  apply({ type: 'raise-level', level: 10, version: '0.10.0' });
  // A leader below level 10 holds all waits in memory too, so its limit on pending runs bounds this list.
  const waits: OldWait[] = [];
  for await (const rows of pagesOf<OldWait>(state, 'wait/'))
    for (const { row } of rows)
      if (row.phase === undefined) waits.push({ run: row.run, ordinal: row.ordinal, fromMs: row.fromMs });
  // The waits of a deleted job cannot be indexed.
  for (const uid of new Set(waits.map(({ run }) => partsOfRun(run)[0])))
    while (apply({ type: 'purge', uid }).some(({ type }) => type === 'purge-left')) await flush(state);
  // Each wait goes to the front of its lane, so the newest must come first.
  waits.sort((left, right) => left.fromMs - right.fromMs);
  while (waits.length > 0) {
    apply({ type: 'index-waits', waits: waits.splice(-ITEMS_PER_COMMAND).reverse() });
    await flush(state);
  }
  for await (const rows of pagesOf(state, NEVER_TIMERS))
    apply({ type: 'end-delays', ids: rows.map(({ key }) => key.slice(NEVER_TIMERS.length)) });
  await flush(state);
}

/** Flushes before each page, which bounds the rows in memory. */
async function* pagesOf<Row>(
  state: Format1State,
  prefix: string,
): AsyncIterable<readonly { readonly key: string; readonly row: Row }[]> {
  for (let next: string | null = prefix; next !== null;) {
    if (state.unflushed > 0) await flush(state);
    const range = { from: next, to: `${prefix}\x7f`, limit: ITEMS_PER_COMMAND };
    const page = Promise.withResolvers<[readonly { key: string; row: Row }[], string | null]>();
    state.scan<Row>(range, (error, rows, from) => (error === null ? page.resolve([rows, from]) : page.reject(error)));
    const [rows, nextFrom] = await page.promise;
    if (rows.length > 0) yield rows;
    next = nextFrom;
  }
}

export function flush(state: Pick<Format1State, 'flush'>): Promise<void> {
  return new Promise((resolve, reject) => state.flush((error) => (error === null ? resolve() : reject(error))));
}

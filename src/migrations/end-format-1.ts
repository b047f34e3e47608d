/** Applies what the last leader of data format 1 proposed before it switched formats: level 10, and an index of all waits. */
import { partsOfRun } from '../jobs/ids.ts';
import type { StateEvent } from '../scheduler/state/model/event.ts';
import type { Format1Replayer, Format1State } from './replayers.ts';

interface OldWait {
  readonly run: string;
  readonly ordinal: number | null;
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
  // Any order will do, because format 2 sorts each lane by time.
  for await (const rows of pagesOf<OldWait>(state, 'wait/')) {
    const waits = rows.flatMap(({ row: { run, ordinal, phase } }) => (phase === undefined ? { run, ordinal } : []));
    // The waits of a deleted job cannot be indexed, so its removal is finished first.
    for (const uid of new Set(waits.map(({ run }) => partsOfRun(run)[0])))
      while (apply({ type: 'purge', uid }).some(({ type }) => type === 'purge-left')) await flush(state);
    if (waits.length > 0) apply({ type: 'index-waits', waits });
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

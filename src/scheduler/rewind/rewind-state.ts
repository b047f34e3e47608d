/**
 * Takes logged time back to the true time, after a clock was ahead. It rewrites the state of a stopped server, from
 * which a new cluster starts, so `apply` never sees time go back. Whatever IDs and fences derive from stays as it is.
 */
import { promisify } from 'node:util';
import type { Zones } from '../../jobs/schedule/time/zone.ts';
import { endOfPrefix } from '../../store/storage.ts';
import { Schedules } from '../leader/planning/schedules.ts';
import type { State } from '../state/core/state.ts';
import { keys, prefixOf } from '../state/model/row-keys.ts';
import { jobOfKey, KIND_NAMES, type KindName, kindOfKey } from '../state/model/row-kinds.ts';
import { entriesOf } from '../state/model/sorted-index.ts';
import type { StateRow } from '../state/model/state-row.ts';
import { FalseFuture } from './false-future.ts';
import { ROW_STEPS, type RowStep, rewoundMeta } from './rewind-rows.ts';
import { rewindHistoryEntry } from './rewind-runs.ts';

const ROWS_PER_PAGE = 100;
const UNFLUSHED_ROWS_MAX = 1_000;

/** Logged time changes last, and the caller flushes it. After an interruption, call again with the same `nowMs`. */
export async function rewindState(state: State, zones: Zones, nowMs: number): Promise<void> {
  const future = new FalseFuture(nowMs, state.meta.loggedMs);
  const schedules = new Schedules(zones, state);
  // Jobs read the old times of their status, keys those of their runs, and runs those of their attempts.
  for (const kind of new Set<KindName>(['job', 'key', 'run', ...KIND_NAMES])) {
    const step = ROW_STEPS[kind] as RowStep<StateRow> | null;
    if (step === null) continue;
    for await (const key of keysOf(state, kind)) {
      const [uid = '', suffix = ''] = [jobOfKey(key), key.split('/').at(-1)];
      step((kind === 'payload' ? state.peek(key) : state.get(key)) as StateRow, {
        state,
        events: [],
        future,
        schedules,
        key,
        uid,
        suffix,
      });
      await endStep(state);
    }
  }
  for await (const key of keysOf(state, 'history')) {
    const uid = keys.uidAtEnd(key);
    for (const text of entriesOf(state, keys.history(uid))) {
      rewindHistoryEntry(state, future, uid, text);
      await endStep(state);
    }
  }
  state.meta = rewoundMeta(future, state.meta);
}

async function endStep(state: State): Promise<void> {
  state.endEntry();
  if (state.unflushed >= UNFLUSHED_ROWS_MAX) await promisify(state.flush.bind(state))();
}

async function* keysOf(state: State, kind: KindName): AsyncIterable<string> {
  const to = endOfPrefix(prefixOf(kind));
  for (let from: string | null = prefixOf(kind); from !== null;) {
    const range = { from, to, limit: ROWS_PER_PAGE };
    const page: { readonly keys: readonly string[]; readonly next: string | null } = await new Promise(
      (resolve, reject) =>
        state.scan(range, (error, rows, next) =>
          error === null ? resolve({ keys: rows.map(({ key }) => key), next }) : reject(error),
        ),
    );
    yield* page.keys.filter((key) => kindOfKey(key) === kind);
    from = page.next;
  }
}

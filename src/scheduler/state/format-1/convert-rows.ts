/** Converts the format-1 rows that need no other row. Counters are not copied: `storeRun` and `addTimer` keep them. */

import { parseRunId, uidFromKey } from '../../../jobs/ids.ts';
import type { RunEnd } from '../../../jobs/run.ts';
import type { Writing } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { addTimer } from '../core/timers.ts';
import type { SerialQueueRow } from '../model/queue-rows.ts';
import { type KeyOfKind, keys } from '../model/row-keys.ts';
import type { FinishedRow, MetaRow } from '../model/rows.ts';
import { historyText } from '../model/run-history.ts';
import type { StateRow } from '../model/state-row.ts';
import { NEW_STATUS, type StatusRow } from '../model/status-row.ts';
import type { JoinRow, TriggerRow } from '../model/workflow-rows.ts';
import { convertOverrides, type OldOverrides } from './convert-overrides.ts';
import { convertAttempt } from './convert-runs.ts';
import { storeJoin, storeTrigger, storeTriggerList } from './convert-workflows.ts';
import { type OldLine, type OldMeta, type OldRow, type OldStatus, prefixOf } from './old-rows.ts';

/** Old indexes, whose replacements follow from the runs. */
const DERIVED: ReadonlySet<string> = new Set(['lane', 'behind', 'ended', 'deadline']);

/** Stores what becomes of a row other than `meta`, a run or a wait. */
export function storeOldRow(writing: Writing, key: string, old: OldRow): void {
  const { state } = writing;
  const prefix = prefixOf(key);
  if (DERIVED.has(prefix)) return;
  if (prefix === 'later') storeTimer(writing, key);
  else if (prefix === 'finished') storeInHistory(state, key, old as FinishedRow);
  else if (prefix === 'trigger') storeTrigger(writing, key, old as TriggerRow);
  else if (prefix === 'join') storeJoin(writing, key, old as JoinRow);
  else if (old.type === 'status')
    state.put(key, convertStatus(old, state.get(key as KeyOfKind<'status'>) ?? NEW_STATUS));
  else state.put(key, convertRow(old));
}

/** Stores the trigger list, and returns the new `meta` row, with the counters of the rows converted so far. */
export function convertMeta(writing: Writing, { indexedWaits: _indexedWaits, triggers, ...old }: OldMeta): MetaRow {
  storeTriggerList(writing, triggers);
  const { waits, lanes = 0, later = 0 } = writing.state.meta;
  return { ...old, waits, lanes, later };
}

/** Call before storing a run of an existing job: its status row comes later in key order, and must count the run. */
export function reserveStatus(state: State, uid: string): void {
  if (!state.has(keys.status(uid))) state.put(keys.status(uid), NEW_STATUS);
}

/** Returns the uid in a key of the form `<prefix>/<uid>/…`. */
export function uidInKey(key: string): string {
  return uidFromKey(key.split('/')[1] as string) as string;
}

function storeTimer(writing: Writing, key: string): void {
  const [, atMs, ...parts] = key.split('/');
  const id = parts.join('/');
  if (parseRunId(id) === undefined) addTimer(writing, id, Number(atMs));
}

function storeInHistory(state: State, key: string, { run }: FinishedRow): void {
  const number = Number(key.slice(key.lastIndexOf('/') + 1));
  state.index(keys.history(uidInKey(key))).add(historyText({ number, run }));
}

function convertStatus(old: OldStatus, counted: StatusRow): StatusRow {
  const { openHead: _open, delayedHead: _delayed, keysHead: _keys, pendingRuns: _pending, purge, ...status } = old;
  const { openRuns, delayedRuns, behindRuns, waitingRuns, backoffRuns, backfills, queued } = counted;
  return {
    ...NEW_STATUS,
    ...status,
    ...{ openRuns, delayedRuns, behindRuns, waitingRuns, backoffRuns, backfills, queued },
    // A purge in progress starts again, and selects the same runs.
    purge: purge && { ...purge, cursor: purge.cursor && (purge.only === 'delayed' ? 'timers ' : 'runs ') },
  };
}

function convertRow(old: OldRow): StateRow {
  switch (old.type) {
    case 'execution':
      return convertAttempt(old);
    case 'batch-part':
      return withNewOverrides(old);
    case 'line':
      return convertLine(old);
    case 'key': {
      const { ended, ...row } = old;
      return ended === undefined
        ? row
        : { ...row, ended: { ...withNewOverrides(ended), phase: ended.state as RunEnd } };
    }
    case 'purge': {
      const { openHead: _openHead, delayedHead: _delayedHead, ...row } = old;
      return row;
    }
    default:
      return old as StateRow;
  }
}

function withNewOverrides<Row extends { readonly change?: OldOverrides }>(old: Row): Row {
  return old.change === undefined ? old : { ...old, change: convertOverrides(old.change) };
}

/** Format 1 did not record whether the runs behind a key need other nodes, so any of them may. */
function convertLine({ turn, others = [], first, started, timerMs }: OldLine): SerialQueueRow {
  return {
    type: 'line',
    turns: turn === undefined ? [] : [turn, ...others],
    ...(first !== undefined && { isMixed: true }),
    ...(started !== undefined && { started }),
    ...(timerMs !== undefined && { timerMs }),
  };
}

/**
 * The last step of a conversion, for the few concurrency keys that cannot be converted row by row. It runs once, after
 * the old state has halted. It leaves any other key unchanged, so servers need not agree on the keys that they pass.
 */

import { hashKey, partsOfRun } from '../jobs/ids.ts';
import { storeRun } from '../scheduler/state/core/run-store.ts';
import { addTimer } from '../scheduler/state/core/timers.ts';
import { convertLine, uidInKey } from '../scheduler/state/format-1/convert-rows.ts';
import { isBehindKey } from '../scheduler/state/format-1/convert-runs.ts';
import type { OldLine, OldRow, OldRun } from '../scheduler/state/format-1/old-rows.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import { findRun } from '../scheduler/state/model/run-lookup.ts';
import type { Run } from '../scheduler/state/model/run-row.ts';
import { timerId } from '../scheduler/state/model/timer-kinds.ts';
import type { Syncing } from './sync-rows.ts';

/** Returns the key of a `line/` row if this row shows that it needs `settleKey`. */
export function unsettledKeyOf(syncing: Syncing, key: string, old: OldRow | undefined): string | undefined {
  if (old?.type === 'line') return needsSweep(syncing, key, old) ? key : undefined;
  if (old?.type !== 'run' || old.ahead === undefined) return undefined;
  const ahead = syncing.read<OldRun>(keys.run(partsOfRun(old.id)[0], old.ahead));
  return ahead !== undefined && earliestBehind(ahead, old) > positionOf(old) ? lineOf(old) : undefined;
}

/** Yields after each run, so that the caller can write a batch and replace `syncing.state`. */
export function* settleKey(syncing: Syncing, key: string): Iterable<void> {
  const [uid, line] = [uidInKey(key), syncing.read<OldLine>(key)];
  if (line === undefined) return;
  if (needsSweep(syncing, key, line)) {
    const row = { ...convertLine(line), turns: validTurns(syncing, key, line) };
    if (row.turns.length === 0 && line.first === undefined && row.timerMs === undefined) syncing.state.delete(key);
    else syncing.state.put(key, row);
    addTimer(syncing, timerId('key-sweep', uid), 0);
  }
  // The old order was a linked list. The new one is by time and number, which differs for runs that joined after a delay.
  let ahead: Run | undefined;
  for (let next = line.first; next !== undefined; yield) {
    const [old, run] = [syncing.read<OldRun>(keys.run(uid, next)), findRun(syncing.state, `${uid}-${next}`)];
    // Run ID collisions have broken some lists. Checking the link back also rules out a cycle.
    if (!old || !run || lineOf(old) !== key || old.ahead !== (ahead && partsOfRun(ahead.id)[1])) return;
    const linedUpMs = Math.max(positionOf(run), ahead === undefined ? 0 : earliestBehind(ahead, run));
    if (linedUpMs > positionOf(run)) storeRun(syncing, { ...run, linedUpMs });
    ahead = { ...run, linedUpMs };
    next = old.behind;
  }
}

function needsSweep(syncing: Syncing, key: string, line: OldLine): boolean {
  return line.isSweepNext === true || validTurns(syncing, key, line).length < convertLine(line).turns.length;
}

/** A run that a collision has overwritten never gave up its turn. */
function validTurns({ read }: Syncing, key: string, line: OldLine): readonly string[] {
  return convertLine(line).turns.filter((turn) => {
    const run = read<OldRun>(keys.run(uidInKey(key), turn));
    return run?.finishedMs === null && lineOf(run) === key && !isBehindKey(run);
  });
}

function lineOf({ id, line }: OldRun): string | undefined {
  return line === undefined ? undefined : keys.line(partsOfRun(id)[0], hashKey(line));
}

type Positioned = Pick<Run, 'createdMs' | 'linedUpMs' | 'group'>;

function positionOf({ createdMs, linedUpMs = createdMs }: Positioned): number {
  return linedUpMs;
}

function earliestBehind(ahead: Positioned, run: Positioned): number {
  return positionOf(ahead) + (run.group > ahead.group ? 0 : 1);
}

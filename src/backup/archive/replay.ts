/** Applies the archived log to a base backup in temporary storage, so memory does not grow with the state or the log. */
import { promisify } from 'node:util';
import { CodedError, messageOf } from '../../base/errors.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { Entry } from '../../raft/model/raft-protocol.ts';
import { HASH_KEY } from '../../scheduler/state/core/overlay.ts';
import { readMeta, type State } from '../../scheduler/state/core/state.ts';
import type { Command } from '../../scheduler/state/model/command.ts';
import type { StateEvent } from '../../scheduler/state/model/event.ts';
import { putRows } from '../../store/async-storage.ts';
import type { Storage } from '../../store/storage.ts';
import type { BackupHead } from '../backup-format.ts';
import { readBackup } from '../read-backup.ts';
import { packBackup, stateItems } from '../state-items.ts';
import { loadRows } from '../verify/load-rows.ts';
import { BrokenLog, readLog } from './read-log.ts';
import { CURRENT_RULES, needsCurrentRules, rulesFor } from './replay-rules.ts';
import type { Span } from './span.ts';
import { type Base, pathOf } from './timeline.ts';

/** Both limits are inclusive. Without either, a replay continues to the end of the archive. */
export interface ReplayTarget {
  readonly untilMs?: number;
  readonly untilIndex?: number;
}

export interface ReplayOptions {
  /** Returns an empty storage, and may discard the previous one. */
  readonly openStorage: () => Promise<Storage>;
  readonly onProgress: (text: string) => void;
  readonly warn: (text: string) => void;
  /** The state has not been flushed. */
  readonly beforeEntry?: (replayed: Replayed, entry: Entry, command: Command | null) => Promise<void>;
  readonly onEvents?: (index: number, events: readonly StateEvent[]) => void;
}

export interface Replayed {
  /** Flushed to its storage. It may belong to a replayer, so only read it. */
  readonly state: State;
  readonly base: BackupHead;
  /** Why the replay ended before its target. */
  readonly problem?: string;
}

const UNFLUSHED_MAX = { rows: 10_000, entries: 5_000, bytes: 4 * 1024 * 1024 } as const;
/** How many base backups are tried, if they are damaged. */
const BASES_MAX = 3;

/** Throws `invalid` if the target cannot be reached, with the nearest times that can. */
export async function replay(span: Span, target: ReplayTarget, options: ReplayOptions): Promise<Replayed> {
  if ((target.untilIndex ?? 0) > span.lastIndex)
    throw new CodedError('invalid', `the archive ends at entry ${span.lastIndex}`);
  const replayed = await replayAvailable(span, target, options);
  const { loggedMs, appliedIndex } = replayed.state.meta;
  if (replayed.problem === undefined || loggedMs === target.untilMs) return replayed;
  const next = span.bases[basesFor(span, target).length];
  const later = next === undefined ? '' : `. The archive resumes at ${writeInstant(next.loggedMs)}`;
  throw new CodedError(
    'invalid',
    `${replayed.problem}. The last time that can be restored before it is --as-of ${writeInstant(loggedMs)} (entry ${appliedIndex})${later}`,
  );
}

/** Like `replay`, but stops at a missing or damaged segment. */
export async function replayAvailable(span: Span, target: ReplayTarget, options: ReplayOptions): Promise<Replayed> {
  const { untilMs = Infinity, untilIndex = Infinity } = target;
  const { storage, base } = await loadNewest(span, target, options);
  let rules = await rulesFor(readMeta(storage));
  let state = rules.openState(storage);
  const lastIndex = Math.min(untilIndex, span.bases[basesFor(span, target).length]?.index ?? span.lastIndex);
  let [entries, bytes] = [0, 0];
  const flush = (): Promise<void> => {
    [entries, bytes] = [0, 0];
    const { appliedIndex, loggedMs } = state.meta;
    options.onProgress(
      `replayed ${appliedIndex - base.index} of ${lastIndex - base.index} entries, to ${writeInstant(loggedMs)}`,
    );
    return promisify(state.flush.bind(state))();
  };
  try {
    for await (const segment of readLog(span.timeline, base.index, lastIndex))
      for (const entry of segment) {
        if (needsCurrentRules(rules, state, entry)) {
          await flush();
          [rules, state] = [CURRENT_RULES, CURRENT_RULES.openState(storage)];
        }
        const command = rules.commandOf(state, entry);
        if (command === 'format-1') throw new BrokenLog(`entry ${entry.index} is in data format 1`);
        if ((command?.nowMs ?? 0) > untilMs) return { state, base };
        if (options.beforeEntry !== undefined) await options.beforeEntry({ state, base }, entry, command);
        const events = rules.apply(state, entry, command);
        options.onEvents?.(entry.index, events);
        entries += 1;
        bytes += entry.data.length;
        if (state.unflushed >= UNFLUSHED_MAX.rows || entries >= UNFLUSHED_MAX.entries || bytes >= UNFLUSHED_MAX.bytes)
          await flush();
      }
    return { state, base };
  } catch (error) {
    if (error instanceof BrokenLog) return { state, base, problem: error.message };
    throw error;
  } finally {
    await flush();
  }
}

/** The base backups at or before the target, oldest first. Throws `invalid` if there is none. */
export function basesFor(
  { bases, firstMs }: Span,
  { untilMs = Infinity, untilIndex = Infinity }: ReplayTarget,
): readonly Base[] {
  const earlier = bases.filter(({ index, loggedMs }) => index <= untilIndex && loggedMs <= untilMs);
  if (earlier.length > 0) return earlier;
  throw new CodedError(
    'invalid',
    `the archive reaches back only to ${writeInstant(firstMs)} (entry ${bases[0]?.index})`,
  );
}

async function loadNewest(
  span: Span,
  target: ReplayTarget,
  options: ReplayOptions,
): Promise<{ readonly storage: Storage; readonly base: BackupHead }> {
  let problem: string | undefined;
  for (const file of basesFor(span, target).slice(-BASES_MAX).reverse()) {
    if (problem !== undefined) options.warn(`${problem}; trying an earlier base backup`);
    const storage = await options.openStorage();
    const items = reporting(readBackup(file.store.read(file.name)), 'loaded', options);
    try {
      const base = await loadRows(items, storage, ({ key, problem: why }) => {
        throw new Error(`the row ${JSON.stringify(key)} ${why}`);
      });
      if (base.uuid !== span.timeline.name.uuid || base.index !== file.index)
        throw new Error('it does not match its name');
      await putRows(storage, [{ key: HASH_KEY, value: Buffer.from(String(base.rowHash)) }]);
      return { storage, base };
    } catch (error) {
      problem = `${pathOf(file)}: ${messageOf(error)}`;
    }
  }
  throw new CodedError('invalid', problem ?? '');
}

/** Returns the state as an ordinary backup file. */
export function packReplayed(
  { state, base }: Replayed,
  options: Pick<ReplayOptions, 'onProgress'>,
): AsyncIterable<Uint8Array> {
  const { featureLevel, featureVersion = base.version } = state.meta;
  const items = stateItems({
    ...{ isJobsOnly: false, hasOutputs: false, uuid: base.uuid, clock: null },
    version: featureLevel > base.featureLevel ? featureVersion : base.version,
    takeSnapshot: (starts) => state.storage.snapshot(starts),
    readOutput: async () => undefined,
  });
  return packBackup(reporting(items, 'wrote', options));
}

async function* reporting<Item>(
  batches: AsyncIterable<readonly Item[]>,
  verb: string,
  { onProgress }: Pick<ReplayOptions, 'onProgress'>,
): AsyncGenerator<readonly Item[]> {
  let rows = 0;
  for await (const batch of batches) {
    rows += batch.length;
    onProgress(`${verb} ${rows} rows`);
    yield batch;
  }
}

/**
 * Loads the replayers: pinned builds of earlier state machines, which apply old log entries by the rules that wrote them
 * (`replayers/README.md`). Their code cannot change. If an imported type changes, adapt the values in this file.
 */
import { createRequire } from 'node:module';
import { CodedError } from '../base/errors.ts';
import { packageFile } from '../base/process/system-package.ts';
import type { Entry } from '../raft/model/raft-protocol.ts';
import type { State } from '../scheduler/state/core/state.ts';
import type { Command } from '../scheduler/state/model/command.ts';
import type { StateEvent } from '../scheduler/state/model/event.ts';
import type { MetaRow } from '../scheduler/state/model/rows.ts';
import type { ScanRange, Storage } from '../store/storage.ts';
import { type PinnedRow, type PinnedStorage, pinnedStorage } from './pinned-storage.ts';

/** The first level of data format 2. The entry that raises the level to it is the switch entry. */
export const SWITCH_LEVEL = 11;

export interface Replayer<ReplayerState, ReplayerCommand> {
  /** An empty storage gives the state before entry 1. */
  openState(storage: Storage): ReplayerState;
  decodeCommand(data: Uint8Array): ReplayerCommand;
  /** `command` is null for an entry that changes nothing. */
  apply(
    state: ReplayerState,
    entry: Pick<Entry, 'index' | 'term'>,
    command: ReplayerCommand | null,
  ): readonly StateEvent[];
}

/** Levels 1 to 10. */
export interface Format1Replayer extends Replayer<Format1State, Format1Command> {
  /** Reads a flushed state for the conversion. */
  readRows(storage: Storage): Format1Rows;
}

export interface Format1Command {
  readonly type: string;
  readonly nowMs: number;
  readonly [field: string]: unknown;
}

export interface Format1State extends Pick<State, 'meta' | 'storage' | 'unflushed' | 'rowHash' | 'flush' | 'has'> {
  /** Not null after the switch entry, when this replayer must not apply further entries. */
  readonly halted: 'at-switch' | 'missed-switch' | null;
  get<Row>(key: string): Row | undefined;
  scan<Row>(
    range: ScanRange,
    done: (error: Error | null, rows: readonly { key: string; row: Row }[], nextFrom: string | null) => void,
  ): void;
}

export interface Format1Rows {
  get(key: string): Uint8Array | undefined;
  /** Yields all rows in key order, except the row hash. Throws at the end if they do not match that hash. */
  pages(): AsyncIterable<readonly PinnedRow[]>;
}

/** Only the replayers know its other fields. */
export interface Format1Row {
  readonly type: string;
}

/**
 * Levels 11 to 17, and the conversion from data format 1. Today's readers of rows accept its state, but today's `apply`
 * needs its own: flush, and open the storage again.
 */
export interface Level17Replayer extends Replayer<State, Command> {
  /** Returns null if the entry changes nothing, and 'format-1' if only the format-1 replayer can apply it. */
  commandOf(state: State, entry: Entry): Command | null | 'format-1';
  isOfFormat1(data: Uint8Array): boolean;
  decodeRow(bytes: Uint8Array): Format1Row;
  /** These two convert the rows of a backup, which must arrive in key order. */
  convertMeta(writing: { readonly state: State; readonly events: StateEvent[] }, meta: Format1Row): MetaRow;
  restoreOldRow(state: State, key: string, row: Format1Row): void;
  /** The remaining functions convert a whole state; see `convert-format-1.ts`. */
  openWriter(source: Pick<Format1Rows, 'get'>, destination: Storage): ConversionWriter;
  /** Returns the keys of the rows from which this row's content is converted. */
  ownersOf(key: string): readonly string[];
  syncRow(writer: ConversionWriter, key: string, row: Format1Row): void;
  /** Returns the concurrency key that needs `settleKey` once all rows are converted. */
  unsettledKeyOf(writer: ConversionWriter, key: string, row: Format1Row): string | undefined;
  /** The writer may be flushed after each step. */
  settleKey(writer: ConversionWriter, key: string): Iterable<unknown>;
}

export interface ConversionWriter {
  /** Replaced at each flush. */
  readonly state: State;
  readonly isFull: boolean;
  decode(value: Uint8Array): Format1Row;
  flush(): Promise<void>;
}

export function loadFormat1Replayer(): Format1Replayer {
  const pinned = load<
    Omit<Format1Replayer, 'openState' | 'readRows'> & {
      readonly State: new (storage: PinnedStorage, knownLevel: number) => Format1State;
      oldState(storage: PinnedStorage): Format1Rows;
    }
  >('format-1');
  return {
    ...pinned,
    openState: (storage) => new pinned.State(pinnedStorage(storage), SWITCH_LEVEL),
    readRows: (storage) => pinned.oldState(pinnedStorage(storage)),
  };
}

export function loadLevel17Replayer(): Level17Replayer {
  const pinned = load<
    Omit<Level17Replayer, 'openState' | 'openWriter'> & {
      readonly State: new (storage: PinnedStorage) => State;
      readonly BatchWriter: new (source: Pick<Format1Rows, 'get'>, destination: PinnedStorage) => ConversionWriter;
    }
  >('level-17');
  return {
    ...pinned,
    openState: (storage) => new pinned.State(pinnedStorage(storage)),
    openWriter: (source, destination) => new pinned.BatchWriter(source, pinnedStorage(destination)),
  };
}

function load<Exports>(name: string): Exports {
  const pinned = createRequire(import.meta.url)(packageFile(`dist/replayers/${name}.js`));
  // Callers then handle a replayer's errors like this program's own.
  Object.setPrototypeOf(pinned.CodedError.prototype, CodedError.prototype);
  return pinned;
}

/** The rows of data format 1 that differ from today's. `readRow` decodes both formats. */

import type { FireReason } from '../../../jobs/fire.ts';
import type { RunState } from '../../../jobs/run.ts';
import type { RunKeyRow, SerialQueueRow } from '../model/queue-rows.ts';
import type { MetaRow, PurgeRow } from '../model/rows.ts';
import type { Ending, Run, WaitRow } from '../model/run-row.ts';
import type { StateRow } from '../model/state-row.ts';
import type { QueuePurge, StatusRow } from '../model/status-row.ts';
import type { RunView } from '../model/views.ts';
import type { OldOverrides } from './convert-overrides.ts';

export type OldRow = Changed | Exclude<StateRow, Pick<Changed, 'type'>> | { readonly type: (typeof OLD_TYPES)[number] };
type Changed = OldRun | OldWait | OldLine | OldKey | OldStatus | OldPurge | OldMeta;

/** Indexes that format 2 does not have. */
export const OLD_TYPES = ['lane', 'behind', 'ended'] as const;

/** Neighbours in a lane, or behind a concurrency key. */
interface Links {
  readonly ahead?: string;
  readonly behind?: string;
}

export interface OldRun
  extends Omit<Run, 'hasStarted' | 'attempt' | 'change'>,
    Pick<Ending, 'failure' | 'retriedAs' | 'isDiscarded'>,
    Links {
  readonly state: RunState;
  readonly change?: OldOverrides;
  readonly readsSecrets?: true;
  readonly reason: FireReason;
  readonly finishedMs: number | null;
  readonly startByMs: number;
  readonly openTargets: number;
  readonly succeeded: number;
  readonly failed: number;
  readonly cancelled: number;
  readonly hasStarted: boolean;
  /** A delayed run waits behind its key. Below feature level 10, its `beginsMs` is `NEVER_MS` instead. */
  readonly isBehind?: true;
  readonly newer: string | null;
  readonly older: string | null;
}

/** Every wait had a row. Below feature level 10 it has no phase and no lane. */
export interface OldWait extends WaitRow, Links {
  readonly priority?: number;
  readonly phase?: 'backoff' | 'ready' | 'passed';
  readonly wasPassed?: true;
}

export interface OldLine extends Pick<SerialQueueRow, 'type' | 'started' | 'timerMs'> {
  readonly turn?: string;
  readonly others?: readonly string[];
  /** The first run behind the key. */
  readonly first?: string;
  /** Edited limits have yet to be applied to this key and others. */
  readonly isSweepNext?: true;
}

export interface OldKey extends Omit<RunKeyRow, 'ended'> {
  readonly ended?: Omit<RunView, 'phase'>;
}

export interface OldStatus extends Omit<StatusRow, 'purge'> {
  readonly openHead?: string | null;
  readonly delayedHead?: string | null;
  readonly keysHead?: string | null;
  readonly pendingRuns?: number;
  readonly purge: (Omit<QueuePurge, 'cursor'> & { readonly cursor: object | null }) | null;
}

export interface OldPurge extends PurgeRow {
  readonly openHead: string | null;
  readonly delayedHead?: string;
}

export interface OldMeta extends MetaRow {
  /** The bounds of the `trigger/<n>` list. */
  readonly triggers?: { readonly first: number; readonly next: number };
  readonly indexedWaits?: number;
}

/** Recognises the runs of format 1, and the timers of its jobs. */
export function isOnlyInFormat1(key: string, row: object): boolean {
  const prefix = prefixOf(key);
  if (prefix === 'run') return 'openTargets' in row;
  return prefix === 'later' && key.split('-').length > 2;
}

/** Returns the part of a key before its first slash. */
export function prefixOf(key: string): string {
  const cut = key.indexOf('/');
  return cut === -1 ? key : key.slice(0, cut);
}

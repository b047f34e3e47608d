/** Replays the Raft logs that released builds recorded. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import type { apply } from '../../src/scheduler/state/apply.ts';
import type { State } from '../../src/scheduler/state/core/state.ts';
import type { decodeCommand } from '../../src/scheduler/state/model/command.ts';
import { VirtualClock } from '../base/virtual-clock.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { MemoryDatabase } from '../store/memory-storage.ts';

export interface StateMachine {
  readonly apply: typeof apply;
  readonly State: typeof State;
  readonly decodeCommand: typeof decodeCommand;
}

export interface RecordedLog {
  /** Where the log was recorded. */
  readonly source: string;
  /** Base64-encoded; empty for an entry without a command. */
  readonly entries: readonly string[];
  /** The Raft term of each entry. Default: 1. */
  readonly terms?: readonly number[];
  /** Hashes of all rows, at regular intervals. */
  readonly hashes: readonly { readonly index: number; readonly hash: number }[];
}

export interface Checkpoint {
  readonly state: State;
  /** Drives the state's storage. */
  readonly clock: VirtualClock;
}

/** Throws at the first row hash that differs from the recorded one, and calls `onMatch` after each other one. */
export async function replay(
  machine: StateMachine,
  { source, entries, terms, hashes }: RecordedLog,
  onMatch?: (checkpoint: Checkpoint) => Promise<void>,
): Promise<void> {
  const clock = new VirtualClock(0);
  const state = new machine.State(new MemoryDatabase({ label: 'state', clock }).open());
  let index = 0;
  for (const { index: lastIndex, hash } of hashes) {
    const types = new Set<string>();
    while (index < lastIndex) {
      const entry = entries[index] as string;
      const term = terms?.[index] ?? 1;
      const command = entry === '' ? null : machine.decodeCommand(Buffer.from(entry, 'base64'));
      index += 1;
      machine.apply(state, { index, term }, command);
      if (command !== null) types.add(command.type);
    }
    assert.equal(state.rowHash(), hash, `${source}: the rows differ after entry ${index} (${[...types].join(', ')})`);
    await onMatch?.({ state, clock });
  }
}

export function readLogs(name: string): readonly RecordedLog[] {
  const file = join(projectRoot(), `test/released/log-${name}.json.gz`);
  const logs = JSON.parse(gunzipSync(readFileSync(file)).toString('utf8')) as Omit<RecordedLog, 'source'>[];
  return logs.map((log) => ({ source: name, ...log }));
}

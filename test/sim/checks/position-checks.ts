/** Checks that a new job continues in its stream where the deleted job of its name stopped, or where a restore says. */
import { isSameCursor, type StreamCursor } from '../../../src/jobs/runs/stream-cursor.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { Command } from '../../../src/scheduler/state/model/command.ts';
import { hasFeature } from '../../../src/scheduler/state/model/feature-level.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../../src/scheduler/state/model/rows.ts';
import type { Write } from './row-writes.ts';
import { check } from './violation.ts';

interface Reader {
  readonly row: JobRow;
  readonly cursor: StreamCursor | null;
}

export class PositionChecks {
  /** How many new jobs had a position to continue from. */
  count = 0;
  /** By name: its newest job, live or deleted, as of the last entry that it was in. */
  readonly #readers = new Map<string, Reader>();

  applied(state: State, commands: readonly Command[], writes: readonly Write[]): void {
    const put = commands.find((command) => command.type === 'put-job');
    for (const { row } of writes) {
      if (row.type !== 'job') continue;
      const before = this.#readers.get(row.job.name);
      const cursor = state.get(keys.status(row.uid))?.streamCursor ?? null;
      this.#readers.set(row.job.name, { row, cursor });
      const isNew = before?.row.uid !== row.uid && state.has(keys.job(row.uid));
      // An ephemeral job that has deleted itself leaves nothing, which is why the API refuses it a stream.
      const isGone = before?.row.job.ephemeral === true && !state.has(keys.versions(row.job.name));
      if (isNew && row.job.natsStream !== '' && hasFeature(state, 'corrected-defaults'))
        this.#created({ row, cursor }, isGone ? undefined : before, put?.remains?.stream?.cursor);
    }
    for (const [name, { row }] of this.#readers) {
      if (row.job.natsStream === '') continue;
      const cursor = state.has(keys.job(row.uid)) ? state.get(keys.status(row.uid))?.streamCursor : undefined;
      if (cursor !== undefined) this.#readers.set(name, { row, cursor });
    }
  }

  #created({ row: { job }, cursor }: Reader, deleted: Reader | undefined, restored: StreamCursor | undefined): void {
    const isReplay = job.startsAtMs !== null && job.startsAtMs !== deleted?.row.job.startsAtMs;
    const kept = isReplay && restored === undefined ? null : (deleted?.cursor ?? null);
    // Without a position of its own, the deleted job leaves that of an earlier one.
    if (kept === null && (restored === undefined || deleted !== undefined)) return;
    const expected = restored !== undefined && restored.storedMs > (kept?.storedMs ?? -1) ? restored : kept;
    this.count += 1;
    check(
      isSameCursor(cursor, expected),
      () => `${job.name} starts at ${JSON.stringify(cursor)} instead of ${JSON.stringify(expected)}`,
    );
  }
}

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Cell, newCell } from '../../../../src/scheduler/state/core/cell.ts';
import { RowCache } from '../../../../src/scheduler/state/core/row-cache.ts';
import type { StateRow } from '../../../../src/scheduler/state/model/state-row.ts';

const ENDINGS = { finished: { type: 'run', phase: 'finished' }, deleted: null, sealed: undefined };

for (const [ending, row] of Object.entries(ENDINGS))
  test(`the row cache keeps its jobs, and does not grow with the number of ${ending} runs`, () => {
    const cells = new Map<string, Cell>();
    const cache = new RowCache(cells);
    const flush = (key: string, content: object | null | undefined): Cell => {
      const cell = cells.get(key) ?? newCell(key, undefined);
      cells.set(key, cell);
      cell.row = content as StateRow;
      cache.keepWritten(cell);
      cache.evict();
      return cell;
    };
    const jobs = Array.from({ length: 10 }, (_none, number) => flush(`job-${number}`, { type: 'job' }));

    for (let number = 0; number < 1_000; number += 1) {
      flush(`run-${number}`, { type: 'run', phase: 'running' });
      flush(`run-${number}`, row);
    }

    const size = Number(jobs[0]?.queue?.size);
    assert.ok(size >= jobs.length && size <= 2 * jobs.length, `${size} cells are queued`);
    assert.deepEqual([...cells.values()], jobs);
  });

import assert from 'node:assert/strict';
import { partsOfRun } from '../../src/jobs/ids.ts';
import { FORMAT_2_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import type { MetaRow, RunRow, StateRow, WaitRow } from '../../src/scheduler/state/model/rows.ts';
import { deadlineOf } from '../../src/scheduler/state/queue/job-queue.ts';
import { waitsOfLane } from '../../src/scheduler/state/queue/lanes.ts';

/** The lanes, the deadline index and the counters say exactly what the wait rows say. */
export function checkQueues(meta: MetaRow, rows: ReadonlyMap<string, StateRow>): void {
  const source = { get: <Row>(key: string) => rows.get(key) as Row | undefined };
  const keysOf = (type: StateRow['type']) => [...rows].flatMap(([key, row]) => (row.type === type ? [key] : [])).sort();
  const waits = [...rows.values()].filter((row): row is WaitRow => row.type === 'wait' && row.phase !== undefined);
  if (meta.featureLevel >= FORMAT_2_LEVEL) assert.equal(meta.waits, waits.length, 'every wait is indexed');
  assert.equal(meta.lanes ?? 0, keysOf('lane').length, 'lanes are counted');

  let linked = 0;
  for (const [key, row] of rows) {
    if (row.type !== 'lane') continue;
    const { uid, id } = keys.partsOfLane(key);
    const own = [...waitsOfLane(source, uid, id)];
    const links = own.map(({ run, ordinal }) => keys.wait(run, ordinal).slice(`wait/${uid}-`.length));
    assert.deepEqual(
      [row.count, row.last, row.fromMs],
      [own.length, links.at(-1), own[0]?.fromMs],
      `${key} has its ends`,
    );
    for (const [at, { phase, lane, ahead }] of own.entries())
      assert.deepEqual([phase, lane, ahead], ['ready', id, links[at - 1]], `${key} is linked both ways`);
    linked += own.length;
  }
  assert.equal(linked, waits.filter(({ phase }) => phase === 'ready').length, 'each ready wait is in a lane');

  const deadlines = waits.flatMap((wait) => {
    const atMs = deadlineOf(wait);
    return atMs === null ? [] : [keys.deadline(atMs, wait.run, wait.ordinal)];
  });
  assert.deepEqual(keysOf('deadline'), deadlines.sort(), 'each deadline is indexed');

  const counted = waits.filter(
    ({ run, ordinal }) => ordinal === null || source.get<RunRow>(keys.run(...partsOfRun(run)))?.targets === 1,
  );
  for (const [key, row] of rows) {
    if (row.type !== 'status') continue;
    const uid = keys.uidAtEnd(key);
    const own = counted.filter(({ run }) => partsOfRun(run)[0] === uid);
    const backoffs = own.filter(({ phase }) => phase === 'backoff').length;
    assert.deepEqual([row.waitingRuns, row.backoffRuns], [own.length - backoffs, backoffs], `${uid} counts its waits`);
    assert.equal(row.pendingRuns, own.filter(({ ordinal }) => ordinal === null).length, `${uid} counts pending runs`);
  }
}

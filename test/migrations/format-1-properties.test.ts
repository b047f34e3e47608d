/**
 * Converts random states from storage format 1 to format 2: by a migration, in the backup reader, and in `apply` at
 * level 17, which must give the same rows as 0.17. In format 1,
 * a `line` row heads a linked list of queued runs, and an `open` row marks an unfinished attempt.
 */
import assert from 'node:assert/strict';
import { uidInKey } from '../../src/scheduler/state/format-1/convert-rows.ts';
import type { OldRow, OldRun } from '../../src/scheduler/state/format-1/old-rows.ts';
import { assignedAttempts } from '../../src/scheduler/state/history/large-run.ts';
import { runView } from '../../src/scheduler/state/model/reader.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import { behindPrefix, idsIn } from '../../src/scheduler/state/model/run-index.ts';
import { findAttempt, findRun } from '../../src/scheduler/state/model/run-lookup.ts';
import { hasEnded, type RunRow } from '../../src/scheduler/state/model/run-row.ts';
import { testRandom } from '../helpers/seed.ts';
import { casesBySize } from '../helpers/size.ts';
import { test } from '../helpers/slow.ts';
import { checkState } from '../scheduler/invariants.ts';
import { Machine, MINUTE_MS } from '../scheduler/machine.ts';
import { ReleasedMachine } from '../scheduler/released-machine.ts';
import { timersIn, waitsIn } from '../scheduler/row-lists.ts';
import { convertedBackupOf, migratedHash, sendRows, unconvertedBackupOf } from './format-1-state.ts';
import { OldWorkload } from './format-1-workload.ts';

const LEVELS = [10, 9, 10, 10, 9, 8, 10, 2];
const random = testRandom();

for (let round = 0; round < casesBySize(16); round += 1) {
  const [level, seed] = [LEVELS[round % LEVELS.length] as number, Math.floor(random() * 1e9)];

  test(`all ways to convert a random workload at feature level ${level} keep the same runs, which then finish (seed ${seed})`, {
    slow: true,
  }, async () => {
    const workload = new OldWorkload(level, seed);
    workload.work(46);
    if (level < 10 && seed % 2 === 0) workload.raiseToLevel10();
    workload.work(16);
    const isRemoving = level >= 9 && round % 3 === 0;
    if (isRemoving) workload.removeMany();
    const [before, hash, restored] = [workload.oldRows(), await migratedHash(workload), new Machine()];
    const [atLevel17, released] = [new Machine(), new ReleasedMachine(17)];
    atLevel17.state.meta = { ...atLevel17.state.meta, featureLevel: 17 };
    for (const machine of [restored, atLevel17, released]) machine.nowMs = workload.nowMs;

    sendRows(restored, await convertedBackupOf(workload));
    for (const machine of [atLevel17, released]) sendRows(machine, await unconvertedBackupOf(workload));
    workload.convert();

    assert.equal(workload.state.rowHash(), hash);
    assert.deepEqual(
      [atLevel17.state.rowHash(), atLevel17.state.meta],
      [released.state.rowHash(), released.state.meta],
    );
    // The other invariants hold only once a deleted job's rows are gone.
    if (!isRemoving) checkState(workload);
    for (const machine of [workload, restored, atLevel17]) assertSameRuns(before, machine);
    assertSameOrder(before, workload);
    runToEnd(workload);
    checkState(workload);
  });
}

function assertSameRuns(before: ReadonlyMap<string, OldRow>, machine: Machine): void {
  const rows = machine.rows();
  checkState(machine);
  const count = (type: string) => [...before.values()].filter((row) => row.type === type).length;
  assert.equal(machine.state.meta.waits, count('wait'));
  for (const [key, row] of before) {
    const assertSameFields = (converted: object | undefined, fields: readonly string[]) => {
      for (const field of fields)
        assert.deepEqual(Reflect.get(converted ?? {}, field), Reflect.get(row, field), `${key} ${field}`);
    };
    if (row.type === 'run') {
      const run = findRun(machine.state, row.id) as RunRow;
      assertSameFields(runView(run), [
        'state',
        'reason',
        'createdMs',
        'finishedMs',
        'group',
        'targets',
        'workflow',
        'holds',
        'key',
      ]);
      assert.equal(run.change?.payload, row.change?.executorConfig?.['payload'] && '{"order":31}');
    } else if (row.type === 'execution')
      assertSameFields(
        findAttempt(machine.state, row.id)?.row,
        Object.keys(row).filter((field) => field !== 'attempts'),
      );
    else if (row.type === 'wait')
      assertSameFields(machine.wait(row.run, row.ordinal), ['fromMs', 'untilMs', 'attempt', 'tries', 'lane']);
    else if (row.type === 'status')
      assertSameFields(rows.get(key), ['openRuns', 'delayedRuns', 'queued', 'finishedNext', 'failedRuns']);
    else if (row.type === 'held') assertSameFields(rows.get(key), Object.keys(row));
  }
}

function assertSameOrder(before: ReadonlyMap<string, OldRow>, { state }: Machine): void {
  for (const [key, row] of before) {
    if (row.type !== 'line') continue;
    const [uid, oldOrder] = [uidInKey(key), [] as string[]];
    for (let run = row.first; run !== undefined; run = (before.get(keys.run(uid, run)) as OldRun).behind)
      oldOrder.push(`${uid}-${run}`);
    const newOrder = [...idsIn(state, uid, { prefix: behindPrefix(key.split('/')[2] as string) })];
    assert.deepEqual(
      newOrder.map(({ run }) => run),
      oldOrder,
      key,
    );
  }
}

function runToEnd(machine: OldWorkload): void {
  const targets = machine.targets.slice(0, 1);
  for (let round = 0; ; round += 1) {
    machine.nowMs += MINUTE_MS;
    const [rows, { nowMs }] = [machine.rows(), machine];
    const unfinished = [...rows].filter(([, row]) =>
      row.type === 'run' ? !hasEnded(row) : /^(purge|open)$/.test(row.type),
    );
    if (unfinished.length === 0)
      return assert.deepEqual(
        machine.state.limits.map(({ used }) => used),
        [0],
      );
    assert.ok(round < 200, JSON.stringify(unfinished));
    for (const uid of machine.state.meta.purging ?? []) machine.apply({ type: 'continue-purge', nowMs, uid });
    for (const [key, row] of unfinished) {
      if (row.type === 'purge') machine.apply({ type: 'purge', nowMs, uid: keys.uidAtEnd(key) });
      if (row.type === 'open') machine.finish(key.slice('open/'.length), 'succeeded');
      if (row.type === 'run')
        for (const { id } of assignedAttempts(machine.state, row)) machine.finish(id, 'succeeded');
    }
    machine.apply({
      type: 'end-delays',
      nowMs,
      ids: timersIn(rows).flatMap(([id, atMs]) => (atMs <= nowMs ? id : [])),
    });
    const ready = waitsIn(rows).filter(({ lane }) => lane !== undefined);
    machine.apply({ type: 'assign', nowMs, items: ready.map(({ run, ordinal }) => ({ run, ordinal, targets })) });
  }
}

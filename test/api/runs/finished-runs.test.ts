import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attemptIdOf } from '../../../src/jobs/ids.ts';
import { type ExportCursor, readEnded } from '../../../src/monitoring/telemetry/otel-traces.ts';
import { Machine } from '../../scheduler/machine.ts';
import { diskOf } from '../machine-disk.ts';

test('following finished runs returns each run exactly once, even if finish times are equal', async () => {
  const machine = new Machine();
  const node = machine.node('n1');
  machine.put({ name: 'a', targets: 1 });
  const finishedIds: string[] = [];
  const run = () => {
    const prepared = machine.completed({ type: 'run-job', name: 'a' });
    assert.ok(prepared.type === 'command' && prepared.command.type === 'run-job');
    machine.apply({ ...prepared.command, targets: [node] });
    const id = machine.openRuns(machine.uid('a') as string)[0]?.id as string;
    machine.finish(attemptIdOf(id, 0, 1), 'succeeded');
    finishedIds.push(id);
  };
  let cursor: ExportCursor = { sinceMs: 0, read: new Set() };
  const readIds: string[] = [];
  const readNext = async () => {
    for (let hasMore = true; hasMore;) {
      const page = await readEnded(diskOf(machine), cursor, 2);
      readIds.push(...page.runs.map(({ run: { id } }) => id));
      ({ next: cursor, hasMore } = page);
    }
  };

  for (let round = 0; round < 3; round += 1) {
    for (let count = 0; count < 3; count += 1) run();
    await readNext();
    run();
    await readNext();
    machine.nowMs += 1;
  }

  assert.equal(readIds.length, 12);
  assert.deepEqual(readIds.toSorted(), finishedIds.toSorted());
});

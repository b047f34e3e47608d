import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { endFormat1 } from '../../src/migrations/end-format-1.ts';
import { type Format1State, loadFormat1Replayer } from '../../src/migrations/replayers.ts';
import { NEVER_MS } from '../../src/scheduler/state/model/rows.ts';
import { FrozenMachine } from '../scheduler/frozen-machine.ts';
import { checkState } from '../scheduler/invariants.ts';
import { waitsIn } from '../scheduler/row-lists.ts';

/** More than fit into one command. */
const RUNS = 250;

test('the waiting runs of level 9 are queued in format 2, also behind a key, and those of a deleted job are gone', async () => {
  const machine = new FrozenMachine(9);
  const enqueue = (name: string, terms: object): readonly string[] => {
    machine.put({ name });
    return Array.from({ length: RUNS }, () => {
      const result = machine.submit({ type: 'run-jobs', name, runs: [{ terms }], isLast: true });
      const item = result.type === 'runs' ? result.runs[0] : undefined;
      return item?.type === 'run' ? item.run.id : assert.fail(JSON.stringify(result));
    });
  };
  const [plain, keyed] = [enqueue('plain', {}), enqueue('keyed', { concurrencyKey: 'a' }), enqueue('deleted', {})];
  machine.submit({ type: 'delete-job', name: 'deleted' });
  const neverTimers = () => [...machine.stored().keys()].filter((key) => key.startsWith(`later/${NEVER_MS}/`)).length;
  assert.equal(neverTimers(), RUNS - 1);

  const ended = endFormat1(loadFormat1Replayer(), machine.state as unknown as Format1State, 2).then(() => true);
  while (!(await Promise.race([ended, nextTurn(false)]))) machine.clock.advance(0);

  assert.deepEqual([neverTimers(), machine.state.meta.applyFailedMs], [0, undefined]);
  machine.convert();
  assert.deepEqual(new Set(plain.map((run) => machine.run(run)?.on)), new Set(['slot']));
  assert.deepEqual(
    keyed.map((run) => machine.run(run)?.on),
    ['slot', ...Array(RUNS - 1).fill('key')],
  );
  assert.equal(waitsIn(machine.rows()).length, RUNS + 1);
  checkState(machine);
});

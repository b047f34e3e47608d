/** Keys that were stored below level 18 count under the type of their run or schedule. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { EnqueueOptions } from '../../../../src/jobs/runs/enqueue-options.ts';
import { KNOWN_LEVEL, OLDEST_LEVEL } from '../../../../src/scheduler/state/model/feature-level.ts';
import { SCHEDULES_PER_KEY_MAX } from '../../../../src/scheduler/state/model/schedule-rows.ts';
import { Machine, MINUTE_MS } from '../../machine.ts';
import { MINUTELY, scheduledQueue } from '../../scheduled-queue.ts';

function setLevel({ state }: Machine, featureLevel: number): void {
  state.meta = { ...state.meta, featureLevel };
}

function heldQueue() {
  const machine = new Machine();
  setLevel(machine, OLDEST_LEVEL);
  machine.put({ name: 'mail', schedule: '@manually', executor: 'worker', executorConfig: {}, targets: 1 });
  const enqueue = (options: EnqueueOptions): string => {
    const result = machine.submit({ type: 'run-job', name: 'mail', terms: { key: 'user-7', ...options } });
    return result.type === 'run' ? result.run.id : assert.fail(JSON.stringify(result));
  };
  const keyRows = (): number => [...machine.rows().values()].filter(({ type }) => type === 'key').length;
  return { machine, enqueue, keyRows };
}

const scheduleOf = (type: string | undefined) => ({
  key: 'user-7',
  timing: MINUTELY,
  ...(type && { terms: { type } }),
});

test('below level 18, types share a deduplication key', () => {
  const { enqueue } = heldQueue();

  assert.equal(enqueue({ type: 'a' }), enqueue({ type: 'b' }));
});

for (const isEnded of [false, true])
  test(`a key that ${isEnded ? 'an ended' : 'an active'} run took below level 18 counts under its type alone`, () => {
    const { machine, enqueue, keyRows } = heldQueue();
    const old = enqueue({ type: 'a', keyForMs: MINUTE_MS });
    if (isEnded) machine.submit({ type: 'stop-run', run: old });
    setLevel(machine, KNOWN_LEVEL);

    const ids = ['a', undefined, 'b', 'a', undefined, 'b'].map((type) => enqueue(type === undefined ? {} : { type }));

    assert.equal(ids[0], old);
    assert.deepEqual(ids.slice(3), ids.slice(0, 3));
    assert.equal(new Set(ids).size, 3);
    for (const run of ids.slice(0, 3)) machine.submit({ type: 'stop-run', run });
    machine.nowMs += 2 * MINUTE_MS;
    machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: machine.dueTimerIds() });
    assert.equal(keyRows(), 0);
  });

test('replacing a run from below level 18 leaves one holder of its key', () => {
  const { machine, enqueue, keyRows } = heldQueue();
  const old = enqueue({ type: 'a' });
  setLevel(machine, KNOWN_LEVEL);

  const replacement = enqueue({ type: 'a', onSameKey: 'replace' });

  assert.deepEqual([machine.run(old)?.phase, enqueue({ type: 'a' }), keyRows()], ['cancelled', replacement, 1]);
});

test('saving a schedule from below level 18 again creates no duplicate, and other types get their own', () => {
  const { machine, server, save, runs } = scheduledQueue();
  setLevel(machine, OLDEST_LEVEL);
  assert.deepEqual(save(['b', 'a'].map(scheduleOf)), ['created', 'updated']);
  setLevel(machine, KNOWN_LEVEL);

  const outcomes = save(['a', 'b', undefined].map(scheduleOf));
  server.advance(MINUTE_MS + 1_000);

  assert.deepEqual(outcomes, ['unchanged', 'created', 'created']);
  assert.deepEqual(
    runs()
      .map(({ options }) => options?.type)
      .sort(),
    ['a', 'b', undefined],
  );
});

test("a type keeps its schedule when the key's first schedule is removed, and another type takes its row", () => {
  const { name, submit, save } = scheduledQueue();
  save(['a', 'b'].map(scheduleOf));

  submit({ type: 'remove-schedule', name, key: 'user-7', runType: 'a' });

  assert.deepEqual(save(['b', 'c', 'b'].map(scheduleOf)), ['unchanged', 'created', 'unchanged']);
});

test('a key has a bounded number of schedules, which one request removes', () => {
  const { machine, name, submit, save } = scheduledQueue();
  save(Array.from({ length: SCHEDULES_PER_KEY_MAX }, (_, number) => scheduleOf(`t${number}`)));

  const refusal = submit({ type: 'put-schedules', name, schedules: [scheduleOf('more')] });

  assert.match(JSON.stringify(refusal), /at most 100 types .* add the type to the key/);
  assert.deepEqual(save([{ ...scheduleOf('more'), key: 'more/user-7' }]), ['created']);
  submit({ type: 'remove-schedule', name, key: 'user-7' });
  assert.deepEqual([...machine.rows().keys()].filter((key) => /^schedule(-variants)?\//.test(key)).length, 1);
});

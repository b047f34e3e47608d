/** The parallel slots ("lanes") in which `scripts/test.mjs` runs test files. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as settle } from 'node:timers/promises';
import { importScript } from './script.ts';

const { runInLanes } = await importScript('lanes');

for (const [title, kind, isQuiet, width] of [
  ['a mostly idle test file may run as a third parallel task if the machine is not busy', 'waits', true, 3],
  ['at most two test files run in parallel on a busy machine', 'waits', false, 2],
  ['a CPU-bound test file never runs as a third parallel task', 'computes', true, 2],
] as const) {
  test(title, async () => {
    const tasks = [1, 2, 3, 4, 5, 6, 7].map((number) => `${kind} ${number}`);
    const started: string[] = [];
    let [running, maxRunning] = [0, 0];
    const run = async (task: string): Promise<void> => {
      started.push(task);
      running += 1;
      maxRunning = Math.max(maxRunning, running);
      for (let turn = 0; turn < 3; turn += 1) await settle();
      running -= 1;
    };

    const mostlyWaits = (task: string): boolean => task.startsWith('waits');
    await runInLanes(tasks, { width: 2, run, mostlyWaits, isQuiet: () => settle(isQuiet) });

    assert.deepEqual([started, maxRunning, running], [tasks, width, 0]);
  });
}

test('one compute-only test file at a time runs in the background, and the other lanes finish the rest', async () => {
  const started: string[] = [];
  const run = async (task: string, { isBackground = false } = {}): Promise<void> => {
    started.push(isBackground ? `${task} in the background` : task);
    for (let turn = 0; turn < (isBackground ? 10 : 1); turn += 1) await settle();
  };

  const onlyComputes = (task: string): boolean => task.startsWith('computes');
  await runInLanes(['computes 1', 'computes 2', 'waits 1', 'waits 2', 'waits 3'], { width: 2, run, onlyComputes });

  assert.deepEqual(started, ['waits 1', 'waits 2', 'computes 1 in the background', 'waits 3', 'computes 2']);
});

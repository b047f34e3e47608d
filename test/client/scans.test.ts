import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type BulkOptions, RunSelection, type RunSelector } from '../../src/client/run-selection.ts';

/** The cursor is the position of the step. */
function selectionOf(steps: readonly object[], selector: RunSelector = { job: 'mail' }): RunSelection {
  return new RunSelection(async ({ query }) => {
    const position = Number(query?.['cursor'] ?? 0);
    const next = position + 1 < steps.length ? String(position + 1) : null;
    return { status: 200, header: () => undefined, text: JSON.stringify({ scanned: 10, next, ...steps[position] }) };
  }, selector);
}

test('a count adds up the groups of its steps, largest first', async () => {
  const group = (value: string | null, count: number) => ({ value, count, failed_attempts: 2 * count });
  const steps = [
    { count: 5, groups: [group('a', 3), group(null, 2)] },
    { count: 2, groups: [group(null, 2)] },
  ];

  assert.deepEqual(await selectionOf(steps).count({ by: 'key' }), {
    count: 7,
    scanned: 20,
    groups: [group(null, 4), group('a', 3)],
  });
});

test('a bulk action adds up and reports its steps', async () => {
  const step = { matched: 7, changed: 6, skipped: { conflict: 1 }, sample: Array(7).fill({}) };
  const reported: number[] = [];

  const total = await selectionOf([step, step]).retry({ onProgress: ({ changed }) => reported.push(changed) });

  assert.deepEqual([total.matched, total.skipped, total.sample.length, reported], [14, { conflict: 2 }, 10, [6, 12]]);
});

test('a missing value or a misspelt option does not widen a bulk action', async () => {
  for (const missing of [{ key: undefined }, { key: null }, { metadata: { team: undefined } }])
    assert.throws(() => selectionOf([], missing as object), /is empty/);
  await assert.rejects(selectionOf([]).cancel({ dryRun: true } as BulkOptions), /unknown option dryRun/);
});

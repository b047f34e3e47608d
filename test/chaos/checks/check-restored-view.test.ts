import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkRestoredView } from './check-restored-view.ts';

const QUEUE = { delayed: 2, workers: 1 };
const ORIGINAL = { operation: 'queues', path: '/v1/queues', status: 200, body: { items: [QUEUE] } };

const CASES: Readonly<Record<string, readonly [object, ...string[]]>> = {
  'a documented difference': [{ body: { items: [{ ...QUEUE, workers: 0 }] } }],
  'a changed value': [{ body: { items: [{ ...QUEUE, delayed: 0 }] } }, 'queues.items.delayed was 2, and is 0'],
  'an added field': [{ body: { items: [{ ...QUEUE, paused: true }] } }, 'queues.items.paused was absent, and is true'],
  'a missing entry': [{ body: { items: [] } }, 'queues.items had 1 entries, and has 0'],
  'a missing resource': [{ status: 404 }, 'status 200 became 404'],
};

for (const [name, [fields, ...texts]] of Object.entries(CASES)) {
  test(`the restore checker ${texts.length === 0 ? 'accepts' : 'reports'} ${name}`, () => {
    const findings = [...checkRestoredView([ORIGINAL], [{ ...ORIGINAL, ...fields }])];

    assert.deepEqual(
      findings.map(({ text }) => text),
      texts.map((text) => `${text} (/v1/queues)`),
    );
  });
}

test('the restore checker compares failures by job, since their order depends on the current time', () => {
  const reading = (...items: object[]) => [{ ...ORIGINAL, operation: 'failures', body: { items } }];
  const original = reading({ job: 'a', failed: 1 }, { job: 'b', failed: 2 });
  const count = (failed: number) =>
    [...checkRestoredView(original, reading({ job: 'b', failed }, { job: 'a', failed: 1 }))].length;

  assert.deepEqual([count(2), count(3)], [0, 1]);
});

test('the restore checker compares the attention totals, unless a full-queue problem may have expired', () => {
  const [failed, full] = [{ kind: 'failed-run' }, { kind: 'full-queue' }];
  const reading = (items: object[], totals: object = {}) => [
    { ...ORIGINAL, operation: 'attention', body: { items, total: items.length, jobs: items.length, ...totals } },
  ];
  const count = (...readings: Parameters<typeof checkRestoredView>) => [...checkRestoredView(...readings)].length;

  assert.equal(count(reading([failed]), reading([failed], { total: 2, jobs: 0 })), 2);
  assert.equal(count(reading([failed, full]), reading([failed])), 0);
  assert.equal(count(reading([failed, full]), reading([])), 1);
  assert.equal(count(reading([failed], { total: 2 }), reading([failed])), 0);
});

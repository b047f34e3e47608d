import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { AttentionItem } from '../../../src/api/problems/schemas.ts';
import type { Queue } from '../../../src/api/queues/schemas.ts';
import { ATTENTION_KINDS } from '../../../src/jobs/attention.ts';
import { attentionFirst, notableQueues, queuesHeadline, stateOf } from '../../../web/queues/queue-state.ts';
import { IDLE_QUEUE, OLD_BACKLOG } from './queue-fixtures.ts';

const PAUSE = { reason: 'outage' } as Queue['paused'];
const CALM_MARKS = ['ok', 'run', 'next', 'skip'];
const QUEUES: readonly Queue[] = [
  IDLE_QUEUE,
  OLD_BACKLOG,
  { ...OLD_BACKLOG, workers: 0 },
  { ...OLD_BACKLOG, paused: PAUSE },
  { ...OLD_BACKLOG, failed: 600, disabled: true },
];

function problemOf(job: string, kind: AttentionItem['kind'], fields: object = {}): AttentionItem {
  return { job, kind, count: 1, is_queue: true, ...fields } as AttentionItem;
}

test('a queue whose runs wait for a shared limit says so, and is not marked', () => {
  const { text, kind, needsAttention } = stateOf({ ...OLD_BACKLOG, blocked_by: 'limit' }, []);

  assert.deepEqual([text, kind, needsAttention], ['waiting for a limit', 'next', false]);
});

test('without a problem, a queue is described by its activity', () => {
  const texts = QUEUES.map((queue) => stateOf(queue, []).text);

  assert.deepEqual(texts, ['idle', 'active', 'no workers', 'paused', 'disabled']);
});

test('a queue has a warning mark exactly when the headline counts it, whatever its figures', () => {
  const cases = ATTENTION_KINDS.flatMap((kind) => [
    { problems: [problemOf('mail', kind)], isCounted: true },
    { problems: [problemOf('mail', kind, { taken: {} })], isCounted: false },
    { problems: [problemOf('nightly', kind, { is_scheduled: true })], isCounted: false },
    { problems: [problemOf('nightly', kind, { is_queue: false })], isCounted: false },
  ]);

  for (const { problems, isCounted } of cases)
    for (const queue of QUEUES) {
      const { needsAttention, kind, alerts } = stateOf(queue, problems);
      assert.equal(queuesHeadline(problems), isCounted ? 'mail needs attention.' : 'No queue needs attention.');
      assert.deepEqual([needsAttention, !CALM_MARKS.includes(kind)], [isCounted, isCounted]);
      if (!isCounted) assert.deepEqual(alerts, {});
    }
});

test('queues that need attention are counted once and come first, the most urgent at the top', () => {
  const problems = [
    problemOf('c', 'unretried-failures'),
    problemOf('d', 'unretried-failures'),
    problemOf('d', 'failing-attempts'),
    problemOf('b', 'quarantined', { taken: {} }),
  ];

  const sorted = attentionFirst(
    [...'abcd'].map((name) => ({ name })),
    problems,
  );

  assert.deepEqual(
    sorted.map(({ name }) => name),
    [...'dcab'],
  );
  assert.equal(queuesHeadline(problems), '2 queues need attention.');
});

test('queues with problems do not crowd a backlog or a paused queue out of the overview', () => {
  const failing = [...'abcdef'].map((name) => ({ name, waiting: 0, paused: null }));
  const paused = { name: 'paused', waiting: 0, paused: PAUSE };
  const problems = failing.map(({ name }, index) => problemOf(name, 'unretried-failures', { count: index + 1 }));

  const shown = notableQueues([{ name: 'behind', waiting: 7_700, paused: null }, ...failing, paused], problems);

  assert.deepEqual(
    shown.map(({ name }) => name),
    [...'fedcb', 'behind', 'paused'],
  );
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ScoreLine } from '../../src/api/job-schemas.ts';
import { STATUS_LABELS } from '../../web/format/status.ts';
import { markersOf } from '../../web/timeline/markers.ts';

test('runs without a nominal time have marks among the others, at the time at which they were made or were to begin', () => {
  const time = (minute: number) => new Date(Date.UTC(2026, 11, 21, 3, minute)).toISOString();
  const fires = [20, 0].map((minute) => ({
    scheduled_at: time(minute),
    outcome: 'ran',
    reason: '',
    index: 1,
    run: `s${minute}`,
  }));
  const byHand = { id: 'h10', cause: 'hand', state: 'failed', created_at: time(10), finished_at: time(11) };
  const delayed = { ...byHand, id: 'h12', created_at: time(1), begins_at: time(12), finished_at: time(14) };
  const line = { job: 'a', past: fires, unplanned: [byHand, delayed], next: [time(40)] } as unknown as ScoreLine;

  const notes = markersOf(line, Date.parse(time(30)));

  assert.deepEqual(
    notes.map(({ run, kind }) => [run, kind]),
    [
      ['s0', 'ok'],
      ['h10', 'bad'],
      ['h12', 'bad'],
      ['s20', 'ok'],
      [null, 'next'],
    ],
  );
  assert.deepEqual(
    notes.slice(1, 3).map(({ text }) => text),
    ['failed, via API, took 1 min', 'failed, via API, took 2 min'],
  );
});

test('a run that waits is not said to run', () => {
  const fire = {
    scheduled_at: '2026-12-21T03:00:00Z',
    outcome: 'open',
    state: 'pending',
    reason: '',
    index: 1,
    run: 's0',
  };
  const line = { job: 'a', past: [fire], unplanned: [], next: [] } as unknown as ScoreLine;

  const [note] = markersOf(line, Date.parse('2026-12-21T03:00:00Z'));

  assert.equal(note?.text, 'queued');
  assert.equal(STATUS_LABELS[note?.kind ?? 'ok'], 'running or queued');
});

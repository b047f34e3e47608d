/** The largest requests for backfills. */

import { BACKFILL_TIMES_MAX } from '../../src/jobs/runs/backfill.ts';
import type { Machine } from './machine.ts';

export function largestBackfill(machine: Machine) {
  machine.node('n1');
  machine.put({ name: 'job' });
  const times = Array.from({ length: BACKFILL_TIMES_MAX }, (_, index) => machine.nowMs - BACKFILL_TIMES_MAX + index);
  return { type: 'start-backfill', name: 'job', times, parallel: 100, waitsForWorkflows: true } as const;
}

export function backfillChange<Type extends 'cancel-backfill' | 'resume-backfill'>(machine: Machine, type: Type) {
  const { backfill } = machine.submit(largestBackfill(machine)) as { backfill: string };
  if (type === 'resume-backfill') machine.submit({ type: 'cancel-backfill', backfill });
  return { type, backfill };
}

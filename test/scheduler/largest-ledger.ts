import { RANGES_MAX } from '../../src/jobs/runs/stream-ranges.ts';
import type { NoteStream } from '../../src/scheduler/state/model/stream-intents.ts';
import { newProgress } from '../helpers/stream-progress.ts';
import type { Machine } from './machine.ts';

export function fullLedger(machine: Machine): NoteStream {
  const uid = machine.put({ name: 'job', natsStream: 'ORDERS' });
  const checkedIndex = machine.job(uid).modifiedIndex;
  const { cursor, ledger } = newProgress();
  const range = { stream: 'ORDERS', subjects: ['>'], except: [], reason: 'binary', state: 'open' } as const;
  const ranges = Array.from({ length: RANGES_MAX }, (_, at) => ({
    ...range,
    first: 2 * at,
    last: 2 * at,
    storedMs: 1,
    recordedMs: 1,
  }));
  return {
    type: 'note-stream',
    name: 'job',
    checkedIndex,
    afterCursor: null,
    cursor,
    ledger: { ...ledger, ranges },
  } as const;
}

/** Invariants of checkpoints. A run claims their number, so that a lost row and an orphan both show. */
import { attemptsOfTarget, lastOfTarget } from '../state/history/large-run.ts';
import type { CheckpointRow } from '../state/model/checkpoint-rows.ts';
import { keys } from '../state/model/row-keys.ts';
import type { Inspection } from './inspection.ts';

export function checkCheckpoint(inspection: Inspection, { attempt }: CheckpointRow, uid: string): void {
  const key = keys.run(uid, inspection.key.split('/').at(-2) ?? '');
  const run = inspection.need(key);
  if (run === undefined) return;
  const ordinal = Number(inspection.suffix);
  inspection.count(key, 'checkpoints');
  inspection.expect(ordinal < Math.max(1, run.targets), 'belongs to no target of its run');
  inspection.expect(lastOfTarget(inspection, run, ordinal)?.state !== 'succeeded', 'has outlived a success');
  inspection.expect(attempt <= attemptsOfTarget(inspection, run, ordinal), 'is from an attempt that does not exist');
}

import { hasError, recordError } from '../../../src/jobs/runs/fingerprint.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import { hasFeature } from '../../../src/scheduler/state/model/feature-level.ts';
import { findAttempt } from '../../../src/scheduler/state/model/run-lookup.ts';
import { check } from './violation.ts';

/** From level 18, an attempt that has just failed has the error of its reason and output, whoever recorded it. */
export function checkRecordedError(state: State, execution: string): void {
  const row = findAttempt(state, execution)?.row;
  if (row === undefined) return;
  const expected = hasFeature(state, 'recorded-errors') && hasError(row.state) ? recordError(row) : undefined;
  check(
    row.error === expected?.error && row.fingerprint === expected?.fingerprint,
    () => `${execution} is ${row.state} with the fingerprint ${row.fingerprint}, instead of ${expected?.fingerprint}`,
  );
}

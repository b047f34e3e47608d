import { parseExecutionId, parseRunId } from '../../jobs/ids.ts';
import { executionView } from '../../scheduler/state/reader.ts';
import { keys } from '../../scheduler/state/row-keys.ts';
import type { ExecutionRow, RunRow } from '../../scheduler/state/rows.ts';
import type { ExecutionView } from '../../scheduler/state/views.ts';
import type { DiskReader } from './disk-reader.ts';

/** Reads an execution by ID. Undefined if it is unknown or has been pruned. */
export function readExecution(reader: DiskReader, id: string): ExecutionView | undefined {
  const parts = parseExecutionId(id);
  const place = parts && parseRunId(parts.run);
  if (parts === undefined || place === undefined) return undefined;
  const key = `${place.cause}${place.key}`;
  const run = reader.get<RunRow>(keys.run(place.uid, key));
  const row = reader.get<ExecutionRow>(keys.execution(place.uid, key, parts.ordinal, parts.attempt));
  return run && row && executionView(run, row);
}

/** The line of output that explains a failed step, whose own reason is often only an exit code. */
import type { ReactNode } from 'react';
import type { WholeRun } from '../../src/api/runs/schemas.ts';
import type { WorkflowStep } from '../../src/api/workflows/schemas.ts';
import { encodeSegment } from '../api/client.ts';
import { useApi } from '../api/queries.ts';
import { fetchRun } from '../runs/run-data.tsx';
import { errorLineOf, errorParts } from '../runs/run-error.ts';

export function StepError({ step }: { readonly step: WorkflowStep | undefined }): ReactNode {
  const path = step?.state === 'failed' && step.run ? `/v1/runs/${encodeSegment(step.run)}` : null;
  const { data } = useApi<WholeRun>(path, false, fetchRun);
  if (data?.path !== path) return null;
  const [, line] = errorParts(data.body.why, errorLineOf(data.body));
  return line && <code className="last-line">{line}</code>;
}

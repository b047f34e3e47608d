/** Why a step is in its state, with a link if another workflow run took over. */
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { WorkflowStep } from '../../src/api/workflows/schemas.ts';
import { explainStep, workflowPath } from './workflow-text.ts';

interface StepDetailsProps {
  readonly step: WorkflowStep | undefined;
  readonly steps: ReadonlyMap<string, WorkflowStep>;
  readonly zone: string;
}

export function StepDetails({ step, steps, zone }: StepDetailsProps): ReactNode {
  if (step === undefined) return null;
  if (step.continued_in === null) return explainStep(step, steps, zone);
  return (
    <>
      continued in <Link href={workflowPath(step.continued_in)}>the workflow run of another parent</Link>
    </>
  );
}

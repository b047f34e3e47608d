/** Why a step is in its state, with a link if another workflow run took over. */
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { WorkflowStep } from '../../src/api/workflows/schemas.ts';
import { explainStep, workflowPath } from './workflow-text.ts';

interface StepDetailsProps {
  readonly step: WorkflowStep | undefined;
  readonly zone: string;
}

export function StepDetails({ step, zone }: StepDetailsProps): ReactNode {
  if (step === undefined) return null;
  if (step.continued_in === null) return explainStep(step, zone);
  return (
    <>
      continued in <Link href={workflowPath(step.continued_in)}>the workflow run of another parent</Link>
    </>
  );
}

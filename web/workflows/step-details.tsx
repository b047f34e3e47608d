/** Why a step is in its state, who decided about it, and its other runs. */

import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { WorkflowStep } from '../../src/api/workflows/schemas.ts';
import { markText, objectionsTo, otherRunsOf } from '../../src/jobs/workflows/describe-workflow.ts';
import { labelOfRun } from '../format/status.ts';
import { formatTime } from '../format/time.ts';
import { explainStep, runPath, workflowPath } from './workflow-text.ts';

interface StepDetailsProps {
  readonly step: WorkflowStep | undefined;
  readonly zone: string;
}

export function StepDetails({ step, zone }: StepDetailsProps): ReactNode {
  if (step === undefined) return null;
  const others = otherRunsOf(step);
  const objections = objectionsTo(step).join('; ');
  const why =
    step.continued_in === null ? (
      explainStep(step, zone)
    ) : (
      <>
        continued in <Link href={workflowPath(step.continued_in)}>the workflow run of another parent</Link>
      </>
    );
  return (
    <>
      {why || null}
      {step.mark && <span className="step-note">{markText(step)}</span>}
      {objections !== '' && <span className="step-note">{objections}</span>}
      {others.length > 0 && (
        <span className="step-note">
          {others.length === 1 ? 'earlier run' : 'earlier runs'}
          {others.map(({ run, state, created_at: created }, at) => (
            <span key={run}>
              {at === 0 ? ': ' : ', '}
              <Link href={runPath(step.job, run)}>
                {labelOfRun(state)} ({formatTime(created, zone, 'second')})
              </Link>
            </span>
          ))}
        </span>
      )}
    </>
  );
}

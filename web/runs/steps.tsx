/** A waterfall chart of a run's waits and attempts. */

import type { CSSProperties } from 'react';
import type { WholeRun } from '../../src/api/runs/schemas.ts';
import { useNow } from '../format/time.ts';
import { stepsOf } from './run-steps.ts';

interface StepsProps {
  readonly run: WholeRun;
  readonly zone: string;
  readonly shown: string | undefined;
  readonly onShow: (execution: string) => void;
}

/** A run may have thousands of executions. */
const SHOWN_MAX = 50;

export function Steps({ run, zone, shown, onShow }: StepsProps) {
  const { executions } = run;
  const nowMs = useNow(run.finished_at === null ? 250 : 60_000);
  const steps = stepsOf(run, executions.slice(0, SHOWN_MAX), nowMs, zone);
  const startMs = Math.min(...steps.map(({ fromMs }) => fromMs));
  const allMs = Math.max(1, ...steps.map(({ toMs }) => toMs - startMs));
  return (
    <ol className="steps">
      {steps.map((step) => (
        <li key={step.name + (step.execution ?? step.before ?? '')}>
          {step.execution === undefined || executions.length === 1 ? (
            <span>{step.name}</span>
          ) : (
            <button type="button" aria-pressed={shown === step.execution} onClick={() => onShow(step.execution ?? '')}>
              {step.name}
            </button>
          )}
          <span
            className="axis"
            style={
              { '--from': (step.fromMs - startMs) / allMs, '--to': (step.toMs - startMs) / allMs } as CSSProperties
            }
          >
            <i className={step.kind} />
            <small>
              {step.took}
              {step.how !== undefined && <span>, {step.how}</span>}
            </small>
          </span>
        </li>
      ))}
      {executions.length > SHOWN_MAX && <li className="soft">and {executions.length - SHOWN_MAX} more</li>}
    </ol>
  );
}

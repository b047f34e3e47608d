import { STEP_MARKS } from '../../../src/jobs/workflows/workflow.ts';
import type { Intent } from '../../../src/scheduler/state/model/intent.ts';
import { findWorkflow, stepsOf } from '../../../src/scheduler/state/model/workflow-views.ts';
import { chance, pick } from '../draw.ts';
import type { JobDrawContext } from './job-draw-types.ts';
import { drawWorkflow } from './recent-workflow.ts';

const WORKFLOWS_EXAMINED = 5;

/** Prefers a mark that fits its step, because nearly all others are refused. */
export function drawStepMark(context: JobDrawContext): Extract<Intent, { type: 'mark-step' }> | undefined {
  const { random, state } = context;
  const marks = Array.from({ length: WORKFLOWS_EXAMINED }, () => findWorkflow(state, drawWorkflow(context) ?? ''))
    .flatMap((row) => (row ? [...stepsOf(state, row)].map((step) => ({ workflow: row.id, step })) : []))
    .flatMap((found) => STEP_MARKS.map((as) => ({ ...found, as })));
  if (marks.length === 0) return undefined;
  const fitting = marks.filter(({ step, as }) =>
    as === 'approved' || as === 'rejected'
      ? step.awaitsApproval
      : ['failed', 'missed', 'cancelled'].includes(step.state),
  );
  const { workflow, step, as } = pick(random, fitting.length > 0 && chance(random, 0.8) ? fitting : marks);
  return { type: 'mark-step', workflow, step: step.job, as, reason: 'drawn' };
}

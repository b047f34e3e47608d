import { ADMINISTRATION_STEPS } from './administration.ts';
import { PRODUCER_STEPS } from './producers.ts';
import { RECEIVER_STEPS } from './receivers.ts';
import { REPAIR_STEPS } from './repairs.ts';
import { SAFEGUARD_STEPS } from './safeguards.ts';
import { SELECTION_STEPS } from './selections.ts';
import type { Steps } from './step.ts';
import { WORKFLOW_STEPS } from './workflows.ts';

export const STEPS: Steps = {
  ...PRODUCER_STEPS,
  ...REPAIR_STEPS,
  ...SELECTION_STEPS,
  ...WORKFLOW_STEPS,
  ...ADMINISTRATION_STEPS,
  ...RECEIVER_STEPS,
  ...SAFEGUARD_STEPS,
};

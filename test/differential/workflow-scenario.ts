/** Overlapping runs of a diamond-shaped workflow, with a step that runs after a failure. */
import {
  cancel,
  failAttempt,
  inspectJob,
  randomPayload,
  type Scenario,
  saveJob,
  startAttempt,
  succeedAttempt,
  whileSuspended,
} from './operations.ts';
import type { Sequence } from './sequence.ts';

/** A shell job, because worker jobs take no inputs. Its output shows what the command received. */
const ROOT = {
  schedule: '@manually',
  inputs: { region: 'eu|us' },
  command:
    'set -e; cat; echo "$CARILLON_JOB $CARILLON_ATTEMPT"; echo "result=$CARILLON_INPUT_region" >>"$CARILLON_REPORT"',
};
const PARENTS = { left: ['root'], right: ['root'], join: ['left', 'right'], alarm: ['left failed'] };

export const WORKFLOW_SCENARIO: Scenario = {
  name: 'workflow',
  steps: 45,
  async setUp(sequence) {
    await saveJob(sequence, 'root', ROOT);
    for (const step of ['left', 'right', 'join', 'alarm'] as const) await saveStep(sequence, step);
    await startWorkflow(sequence);
  },
  operations: [
    [3, startWorkflow],
    [16, startAttempt],
    [14, succeedAttempt],
    [5, failAttempt],
    [1, cancel],
    [1, cancelWorkflow],
    [2, retryWorkflow],
    [1, (sequence) => saveStep(sequence, sequence.pick(['left', 'right', 'join'] as const))],
    [1, (sequence) => sequence.send({ method: 'DELETE', path: `/v1/jobs/${sequence.name('left')}` })],
    [1, whileSuspended(['right', 'join'], succeedAttempt, startAttempt)],
    [2, inspectWorkflows],
    [1, inspectJob],
  ],
};

interface Workflow {
  readonly id: string;
  readonly state: string;
  readonly steps: readonly { readonly state: string }[];
}

export async function inspectWorkflows(sequence: Sequence): Promise<readonly Workflow[]> {
  const workflows: Workflow[] = [];
  for (const id of new Set(sequence.runs.flatMap((run) => run.workflow ?? []))) {
    const workflow = await sequence.read<Workflow>(`/v1/workflows/${id}`);
    sequence.reached.add(`workflow ${workflow.state}`);
    for (const { state } of workflow.steps) sequence.reached.add(`step ${state}`);
    workflows.push(workflow);
  }
  return workflows;
}

function saveStep(sequence: Sequence, step: keyof typeof PARENTS): Promise<void> {
  return saveJob(sequence, step, {
    after: PARENTS[step].map((parent) => sequence.name(parent)),
    retries: sequence.pick([0, 0, 1]),
    concurrency: sequence.pick(['allow', 'allow', 'allow', 'forbid']),
    executor_config: { input: { version: sequence.nextNumber() } },
  });
}

/** The response arrives when the root has finished. */
async function startWorkflow(sequence: Sequence): Promise<void> {
  const body = {
    ...sequence.maybe(0.7, { inputs: { region: sequence.pick(['eu', 'us', 'us', 'invalid']) } }),
    ...sequence.maybe(0.5, { payload: randomPayload(sequence) }),
  };
  await sequence.send({ method: 'POST', path: `/v1/jobs/${sequence.name('root')}/run`, body });
}

async function cancelWorkflow(sequence: Sequence): Promise<unknown> {
  const id = sequence.pick(sequence.runs.filter((run) => run.finished_at === null))?.workflow;
  return id !== undefined && sequence.send({ method: 'POST', path: `/v1/workflows/${id}/cancel` });
}

async function retryWorkflow(sequence: Sequence): Promise<unknown> {
  const workflow = sequence.pick((await inspectWorkflows(sequence)).filter(({ state }) => state !== 'running'));
  if (workflow === undefined) return false;
  const from = sequence.pick(['', '', `?from=${sequence.name('left')}`]);
  const { status } = await sequence.send({ method: 'POST', path: `/v1/workflows/${workflow.id}/retry${from}` });
  if (status === 200) sequence.reached.add('workflow retried');
  return true;
}

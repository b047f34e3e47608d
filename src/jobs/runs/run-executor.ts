/** Decides which executor a run uses, since the job's may change while the run waits. Never reads the payload. */
import { payloadOptionOf } from '../executor-kinds/executor-kinds.ts';
import type { Job } from '../job.ts';
import { hasPayload, type RunOverrides } from '../run.ts';
import { readInputs } from '../values/inputs.ts';
import { readVariables, type Variables } from '../values/variables.ts';

type Destination = Pick<Job, 'executor' | 'inputs'>;

/** Returns the job's executor, unless the run would lose its command, variables, inputs or payload there. */
export function executorOfRun(job: Destination, overrides: RunOverrides = {}): string {
  const earlier = overrides.executor ?? overrides.acceptedFor ?? job.executor;
  return earlier === job.executor || canFollow(job, overrides) ? job.executor : earlier;
}

/** Runs with equal traits have the same executor, whichever their job has. */
export function executorTraits(overrides: RunOverrides = {}): readonly unknown[] | undefined {
  const { executorConfig, acceptedFor, inputValues, hasReferences } = overrides;
  if ((executorConfig ?? acceptedFor) === undefined) return undefined;
  return [
    acceptedFor,
    Object.keys(executorConfig ?? {}),
    hasPayload(overrides),
    inputValues !== undefined,
    hasReferences,
  ];
}

/** Returns a key for the run's placement constraints. Runs of a job with equal keys can use the same nodes. */
export function placementKey(overrides: RunOverrides | undefined, job: Destination): string {
  return JSON.stringify([executorOfRun(job, overrides), overrides?.node, overrides?.tags, overrides?.targets]);
}

/** Returns the run's `env` override. A variable with the name of an input sets that input. */
export function variablesOfRun({ executorConfig }: RunOverrides): Variables {
  const variables = readVariables(String(executorConfig?.['env'] ?? ''));
  return typeof variables === 'string' ? {} : variables;
}

function canFollow({ executor, inputs }: Destination, overrides: RunOverrides): boolean {
  const target = payloadOptionOf(executor);
  if (target === null || overrides.executorConfig?.['command'] !== undefined) return false;
  // References are not resolved inside base64.
  if (overrides.hasReferences === true && target.isBase64 === true) return false;
  if (overrides.inputValues !== undefined && executor !== 'shell' && target.isJson !== true) return false;
  const variables = variablesOfRun(overrides);
  return Object.keys(readInputs(inputs, variables, [])).length === Object.keys(variables).length;
}

/** The secrets that a job or a run refers to, for permission checks. */

import { configWithFields } from '../executor-kinds/shell-fields.ts';
import type { Job } from '../job.ts';
import type { RunOverrides } from '../run.ts';
import { defaultInputs, type InputValues } from '../values/inputs.ts';
import { secretsOfPayload } from './payload-references.ts';
import { secretNames, secretNamesIn } from './references.ts';

/** Includes references in fields that another field overrides, because a run can make them take effect again. */
export function secretsOfJob(job: Job): readonly string[] {
  const { executor, executorConfig, env, inputs, webhookSecret } = job;
  return [
    ...secretNames(executor, configWithFields(job)),
    ...secretNames(executor, executorConfig ?? {}),
    ...secretsOfValues(env ?? {}),
    ...secretsOfValues(defaultInputs(inputs)),
    ...secretNamesIn(webhookSecret),
  ];
}

/** Returns the secrets that the caller's own values refer to. */
export function secretsOfCaller(overrides: RunOverrides): readonly string[] {
  const { executor = '', executorConfig, inputValues = {} } = overrides;
  return [
    ...secretNames(executor, executorConfig ?? {}),
    ...secretsOfPayload(overrides),
    ...secretsOfValues(inputValues),
  ];
}

function secretsOfValues(values: InputValues): readonly string[] {
  return Object.values(values).flatMap((value) => secretNamesIn(String(value)));
}

/** Turns a run's payload and inputs into executor options, which is how nodes and workers of every version get them. */
import { payloadOptionOf, takesJson } from '../executor-kinds/executor-kinds.ts';
import type { Job, Json } from '../job.ts';
import type { ExecutorConfig } from '../options/option-reader.ts';
import type { JobOfRun, RunOverrides } from '../run.ts';
import { withEscapedPayload } from '../secrets/payload-references.ts';
import { asVariables, type InputValues, readInputs, withRunInputs } from '../values/inputs.ts';
import { WRITTEN_INPUT, withInput } from '../values/raw-input.ts';
import { joinVariables, writeVariables } from '../values/variables.ts';
import { executorOfRun, variablesOfRun } from './run-executor.ts';

type Destination = Pick<Job, 'executor' | 'executorConfig' | 'inputs'>;

/** Applies a run's overrides. Environment variables are merged with the job's; everything else is replaced. */
export function withRunOverrides(job: Job, overrides: RunOverrides | undefined): JobOfRun {
  if (overrides === undefined) return job;
  const executor = executorOfRun(job, overrides);
  const destination = withExecutor(job, executor);
  const given = optionsOfRun(destination, withEscapedPayload(executor, overrides));
  const own = destination.executorConfig ?? {};
  const wanted = { ...job, ...overrides, executor, executorConfig: { ...own, ...given } };
  if (given['env'] === undefined) return wanted;
  const env = joinVariables(String(own['env'] ?? ''), writeVariables(job.env ?? {}), String(given['env']));
  return { ...wanted, env: null, executorConfig: { ...wanted.executorConfig, env } };
}

/** A run with another executor than its job gets none of the job's options. */
export function withExecutor(job: Destination | undefined, executor: string): Destination {
  return job?.executor === executor ? job : { executor, executorConfig: null, inputs: null };
}

/** Returns the options in which the run differs from its job. Their order matters to `released-requests.ts`. */
export function optionsOfRun(job: Destination, overrides: RunOverrides): ExecutorConfig {
  const own = job.executorConfig ?? {};
  const payload = overrides.payload === undefined ? undefined : payloadOptions(job.executor, own, overrides.payload);
  if (!takesJson(job.executor))
    return { ...overrides.executorConfig, ...payload, ...(overrides.inputValues && { env: envOfRun(overrides) }) };
  const inputs = typedInputs(job, overrides);
  return Object.keys(inputs).length === 0 ? (payload ?? {}) : withRunInputs(payload ?? own, inputs);
}

/** Also clears those of the job's options (`own`) that would take precedence over the payload. */
export function payloadOptions(executor: string, own: ExecutorConfig, json: string): ExecutorConfig {
  const target = payloadOptionOf(executor);
  const cleared = (names: readonly string[] = []): ExecutorConfig =>
    Object.fromEntries(names.filter((name) => own[name] !== undefined).map((name) => [name, '']));
  if (target?.isJson === true) return { ...cleared([WRITTEN_INPUT]), ...withInput({}, JSON.parse(json) as Json, json) };
  if (target === null || json === 'null') return {};
  const text = json.startsWith('"') ? (JSON.parse(json) as string) : json;
  const value = target.isBase64 === true ? Buffer.from(text).toString('base64') : text;
  return { ...cleared(target.replaces), [target.option]: value };
}

/** Returns the run's variables and inputs as a command gets them. */
export function envOfRun({ executorConfig, inputValues = {} }: RunOverrides): string {
  return joinVariables(String(executorConfig?.['env'] ?? ''), writeVariables(asVariables(inputValues)));
}

/** Returns the run's inputs as a function gets them. Those that were accepted for a command are stored as text. */
export function typedInputs({ inputs }: Pick<Job, 'inputs'>, overrides: RunOverrides): InputValues {
  if ((overrides.inputValues ?? overrides.executorConfig) === undefined) return {};
  const given = { ...variablesOfRun(overrides), ...overrides.inputValues };
  return { ...given, ...readInputs(inputs, given, []) };
}

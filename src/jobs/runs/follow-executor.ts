/**
 * A run stores its payload as an option of the executor that its job had at the time. If the job's executor changes
 * before the run's last attempt, this converts the payload, so that the run behaves as if it had been enqueued now.
 */
import { compactJson } from '../../base/json/json-parts.ts';
import { depthOfJson, JSON_DEPTH_MAX } from '../../base/text/decode.ts';
import type { Payload } from '../executor-kinds/executor-kind.ts';
import { kindOf } from '../executor-kinds/executor-kinds.ts';
import type { Job, Json } from '../job.ts';
import type { ExecutorConfig } from '../options/option-reader.ts';
import type { SuppliedOverrides } from '../run.ts';
import { secretNames, withoutReferences, withSecrets } from '../secrets/references.ts';
import { asVariables, type InputValues, readInputs, withRunInputs } from '../values/inputs.ts';
import { inputText, WRITTEN_INPUT, withInput } from '../values/raw-input.ts';
import { readVariables, writeVariables } from '../values/variables.ts';

type Destination = Pick<Job, 'executor' | 'inputs'>;

/** The `depthMax` for `apply`, which must read payloads as released builds of feature level 10 do. */
export const DEPTH_IN_APPLY = Number.POSITIVE_INFINITY;

/**
 * Returns the overrides in the form of the job's current executor. Returns them unchanged, with their old executor, if
 * something would be lost: a command, a variable that is not an input, or a payload that the executor cannot take.
 */
export function followExecutor(
  job: Destination,
  change: SuppliedOverrides,
  depthMax = JSON_DEPTH_MAX,
): SuppliedOverrides {
  const { executor: from = job.executor, executorConfig, supplied, ...placement } = change;
  const stored = executorConfig ?? {};
  if (from === job.executor || 'command' in stored) return change;
  const secrets = secretNames(from, stored);
  // Executors differ in where they look for secret references. Text that was none must not become one.
  const isLiteral = secrets.length === 0;
  const config = isLiteral ? withSecrets(from, stored, () => '') : stored;
  const moved = moveOptions(job, { executor: from, executorConfig: config, ...(supplied && { supplied }) }, depthMax);
  if (moved === undefined) return change;
  const options = isLiteral ? withoutReferences(moved) : moved;
  const kept = secretNames(job.executor, options);
  if (kept.some((name) => !secrets.includes(name)) || secrets.some((name) => !kept.includes(name))) return change;
  return { ...placement, executor: job.executor, executorConfig: options };
}

/** Returns the option that takes a run's payload. Every external executor program has a `payload` option. */
export function payloadOptionOf(executor: string): Payload | null {
  const kind = kindOf(executor);
  return kind === undefined ? { option: 'payload' } : kind.payload;
}

/** Returns undefined if the text is not JSON. */
export function jsonOfText(text: string): Json | undefined {
  try {
    return JSON.parse(text) as Json;
  } catch {
    return undefined;
  }
}

function moveOptions(job: Destination, change: SuppliedOverrides, depthMax: number): ExecutorConfig | undefined {
  const target = payloadOptionOf(job.executor);
  const inputs = inputsOf(job, change);
  const json = payloadJson(change, depthMax);
  if (inputs === undefined || (target === null && json !== undefined)) return undefined;
  const config = target === null || json === undefined ? {} : payloadOptions(target, json);
  if (Object.keys(inputs).length === 0) return config;
  if (target?.isJson === true) return withRunInputs(config, inputs);
  if (job.executor === 'shell') return { ...config, env: writeVariables(asVariables(inputs)) };
  return undefined;
}

/** Returns the run's inputs, or undefined if it has other environment variables. */
function inputsOf({ inputs }: Destination, { executorConfig, supplied }: SuppliedOverrides): InputValues | undefined {
  const variables = readVariables(String(executorConfig?.['env'] ?? ''));
  if (typeof variables === 'string') return undefined;
  const values = readInputs(inputs, variables, []);
  return Object.keys(variables).every((name) => name in values) ? { ...supplied?.inputs, ...values } : undefined;
}

/** Returns the JSON text of the payload that the caller sent, unless there is none or it is stored separately. */
export function payloadJson(change: SuppliedOverrides, depthMax = JSON_DEPTH_MAX): string | undefined {
  const { executor = '', executorConfig, supplied, storedPayload } = change;
  if (storedPayload !== undefined) return undefined;
  const source = payloadOptionOf(executor);
  const value = source === null ? undefined : executorConfig?.[source.option];
  if (source === null || value === undefined || supplied?.isJobInput === true) return undefined;
  if (source.isJson === true) return inputText(value, executorConfig?.[WRITTEN_INPUT]);
  const text = source.isBase64 === true ? Buffer.from(String(value), 'base64').toString() : String(value);
  // `isText` is missing below feature level 10 and after some updates. Text nested deeper than a request may be was a
  // string, and would overflow the stack as a value.
  const parsed = supplied?.isText === true || depthOfJson(text) > depthMax ? undefined : jsonOfText(text);
  // Only a string payload can have produced these: null is stored as no payload, and a string without its quotes.
  return parsed === undefined || parsed === null || typeof parsed === 'string' ? JSON.stringify(text) : text;
}

/** Also clears the job's options that would take precedence over the payload. */
export function payloadOptions({ option, isJson, isBase64, replaces = [] }: Payload, json: string): ExecutorConfig {
  const value = JSON.parse(json) as Json;
  if (isJson === true) return { [WRITTEN_INPUT]: '', ...withInput({}, value, json) };
  if (value === null) return {};
  const text = typeof value === 'string' ? value : compactJson(json);
  return {
    ...Object.fromEntries(replaces.map((name) => [name, ''])),
    [option]: isBase64 === true ? Buffer.from(text).toString('base64') : text,
  };
}

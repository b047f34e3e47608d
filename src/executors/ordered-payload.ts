/** Carries a stored payload (`stored-payload.ts`) in an order, and turns it into the executor's option on the node. */

import { messageOf } from '../base/errors.ts';
import { payloadOptionOf, takesJson } from '../jobs/executor-kinds/executor-kinds.ts';
import type { Job } from '../jobs/job.ts';
import type { ExecutorConfig } from '../jobs/options/option-reader.ts';
import type { RunOverrides } from '../jobs/run.ts';
import { payloadOptions, typedInputs } from '../jobs/runs/payload-options.ts';
import { unpackPayload } from '../jobs/runs/stored-payload.ts';
import { type InputValues, withInputFields } from '../jobs/values/inputs.ts';
import { WRITTEN_INPUT } from '../jobs/values/raw-input.ts';
import type { AttemptSpec } from './executor.ts';

export interface OrderedPayload {
  readonly id: string;
  /** Added when the order is sent. Empty if the payload has been deleted. */
  readonly parts: readonly string[];
  readonly isList: boolean;
  /** The fields of the option `input` that override the payload's. Its other fields are defaults. */
  readonly inputs: readonly string[];
}

/** Returns the run's stored payload, if its executor takes one, and the job whose options accompany it. */
export function orderedPayload(
  job: Job,
  overrides: RunOverrides,
): { readonly job: Job; readonly payload: OrderedPayload } | undefined {
  const { storedPayload } = overrides;
  if (storedPayload === undefined || payloadOptionOf(job.executor) === null) return undefined;
  const { id, count } = storedPayload;
  const input = takesJson(job.executor) ? typedInputs(job, overrides) : {};
  const payload = { id, parts: [], isList: count !== undefined, inputs: Object.keys(input) };
  if (!takesJson(job.executor)) return { job, payload };
  return { job: { ...job, executorConfig: { ...job.executorConfig, input, [WRITTEN_INPUT]: '' } }, payload };
}

/** Parsing a shorter payload costs next to nothing. */
const TEXT_LENGTH_MIN = 256;

/** Whether the executor can get the payload unparsed, as `AttemptSpec.input`. */
export function passesAsText(executor: string, payload: string): boolean {
  return (
    (executor === 'worker' || executor === 'function') && payload.length >= TEXT_LENGTH_MIN && /^[[{]/.test(payload)
  );
}

/** Call once secrets are resolved, so that the payload stays literal. Returns an error message on failure. */
export function withPayload(
  executor: string,
  config: ExecutorConfig,
  { parts, isList, inputs }: OrderedPayload,
  unpacked: Buffer | undefined,
): Pick<AttemptSpec, 'config' | 'input'> | string {
  const target = payloadOptionOf(executor);
  if (target === null) return { config };
  if (parts.length === 0) return 'the payload of the run is no longer kept';
  try {
    const input = unpackPayload(parts, isList, unpacked);
    const before = target.isJson === true ? (config['input'] as InputValues) : {};
    const hasInputs = Object.keys(before).length > 0;
    if (!hasInputs && passesAsText(executor, input)) return { config, input };
    const filled = { ...config, ...payloadOptions(executor, config, input) };
    if (!hasInputs) return { config: filled };
    const after = Object.fromEntries(Object.entries(before).filter(([name]) => inputs.includes(name)));
    return { config: withInputFields(filled, { before, after }) };
  } catch (error) {
    return `the payload of the run cannot be read: ${messageOf(error)}`;
  }
}

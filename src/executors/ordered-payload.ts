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
  change: RunOverrides,
): { readonly job: Job; readonly payload: OrderedPayload } | undefined {
  const { storedPayload } = change;
  if (storedPayload === undefined || payloadOptionOf(job.executor) === null) return undefined;
  const { id, count } = storedPayload;
  const input = takesJson(job.executor) ? typedInputs(job, change) : {};
  const payload = { id, parts: [], isList: count !== undefined, inputs: Object.keys(input) };
  if (!takesJson(job.executor)) return { job, payload };
  return { job: { ...job, executorConfig: { ...job.executorConfig, input, [WRITTEN_INPUT]: '' } }, payload };
}

/** Call once secrets are resolved, so that the payload stays literal. Returns an error message on failure. */
export function withPayload(
  executor: string,
  config: ExecutorConfig,
  { parts, isList, inputs }: OrderedPayload,
): ExecutorConfig | string {
  const target = payloadOptionOf(executor);
  if (target === null) return config;
  if (parts.length === 0) return 'the payload of the run is no longer kept';
  try {
    const filled = { ...config, ...payloadOptions(executor, config, unpackPayload(parts, isList)) };
    const before = target.isJson === true ? (config['input'] as InputValues) : {};
    if (Object.keys(before).length === 0) return filled;
    const after = Object.fromEntries(Object.entries(before).filter(([name]) => inputs.includes(name)));
    return withInputFields(filled, { before, after });
  } catch (error) {
    return `the payload of the run cannot be read: ${messageOf(error)}`;
  }
}

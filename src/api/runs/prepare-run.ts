/**
 * Turns the fields of a request into a run's overrides: restores the text of numeric inputs, validates the fields, and
 * keeps the inputs literal. `storePayload` is a separate step, because a list validates all its runs before any upload.
 */
import { decodeText } from '../../base/text/decode.ts';
import { takesJson } from '../../jobs/executor-kinds/executor-kinds.ts';
import type { Job, Json } from '../../jobs/job.ts';
import type { RunOverrides } from '../../jobs/run.ts';
import type { WithOverrides } from '../../jobs/runs/stored-names.ts';
import { withLiteralInputs } from '../../jobs/secrets/payload-references.ts';
import { isJsonMap } from '../../jobs/values/field-types.ts';
import type { InputValues } from '../../jobs/values/inputs.ts';
import { withSuppliedTexts } from '../raw-inputs.ts';
import type { ApiRequest } from '../request.ts';
import { parseOverrides, type RequestFields, writtenPayload } from './overrides.ts';

interface RequestedRun {
  readonly fields: RequestFields;
  /** The payload's original JSON text, since parsing may round numbers. */
  readonly payload?: string | undefined;
  /** Returns the run's original JSON text. Required if the job may have inputs. */
  readonly source?: () => string;
  /** For a retry: the inputs of the original run. */
  readonly keptInputs?: InputValues;
}

interface PreparedRun {
  readonly change: RunOverrides;
  /** The overrides before their inputs were escaped, which old stored responses have hashed (`released-requests.ts`). */
  readonly parsed: RunOverrides;
}

export function prepareRun(job: Job, { fields, payload, source, keptInputs }: RequestedRun): PreparedRun {
  const exact = source ? withSuppliedTexts(job.inputs, fields, source) : fields;
  const requested = keptInputs ? withInputsOfPayload(job, keptInputs, exact) : exact;
  const parsed = parseOverrides(keptInputs ? withKeptInputs(job, keptInputs) : job, requested, payload);
  return { parsed, change: withLiteralInputs(parsed) };
}

/** For a list item or a follow-up, which can override only the payload and inputs. `text` is its original JSON. */
export function prepareNestedRun(job: Job, { payload, inputs = null }: RequestFields, text: string): RunOverrides {
  const fields: Record<string, Json> = payload === undefined ? {} : { payload };
  if (inputs !== null) fields['inputs'] = inputs;
  const run = { fields, payload: writtenPayload(fields, text), source: () => text };
  return prepareRun(job, run).change;
}

/** The `source` of a run that is the whole request body. */
export function bodySource({ body }: ApiRequest): () => string {
  return () => decodeText(body, 'the body');
}

/** Commands omit empty overrides. */
export function overridesField(overrides: RunOverrides): WithOverrides {
  return Object.keys(overrides).length === 0 ? {} : { change: overrides };
}

/** The retry keeps the run's inputs, so the edit need not repeat the required ones. */
function withKeptInputs(job: Job, kept: InputValues): Job {
  if (job.inputs === null) return job;
  const inputs = Object.entries(job.inputs).map(([name, input]) => [
    name,
    Object.hasOwn(kept, name) ? { ...input, default: kept[name] } : input,
  ]);
  return { ...job, inputs: Object.fromEntries(inputs) };
}

/** A function's inputs are shown as fields of its payload, and a kept input would override the edit of such a field. */
function withInputsOfPayload({ executor }: Job, kept: InputValues, wanted: RequestFields): RequestFields {
  const { payload, inputs = {} } = wanted;
  if (!takesJson(executor) || !isJsonMap(payload) || !isJsonMap(inputs)) return wanted;
  const edited = Object.entries(payload).filter(([name, value]) => Object.hasOwn(kept, name) && kept[name] !== value);
  return edited.length === 0 ? wanted : { ...wanted, inputs: { ...Object.fromEntries(edited), ...inputs } };
}

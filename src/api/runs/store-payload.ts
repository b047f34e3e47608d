/** Decides whether a payload stays in its run's row, and uploads it if not. Every source of runs calls this. */
import { CodedError } from '../../base/errors.ts';
import { sha256Hex } from '../../base/hash.ts';
import { takesJson } from '../../jobs/executor-kinds/executor-kinds.ts';
import { configWithFields } from '../../jobs/executor-kinds/shell-fields.ts';
import type { Job, Json } from '../../jobs/job.ts';
import { INPUT_BYTES_MAX } from '../../jobs/options/function-options.ts';
import { RUN_OVERRIDES_BYTES_MAX, type RunOverrides } from '../../jobs/run.ts';
import { optionsOfRun } from '../../jobs/runs/payload-options.ts';
import { EVENT_BYTES_MAX, packPayload, packPayloadWith } from '../../jobs/runs/stored-payload.ts';
import { inputText, WRITTEN_INPUT } from '../../jobs/values/raw-input.ts';
import { withPayloadInputs } from '../../jobs/workflows/run-inputs.ts';
import type { ApiContext } from '../request.ts';
import { submit } from '../submit.ts';

const ID_LENGTH = 24;
/** A string's JSON has up to six bytes for each of its own, and two quotes. */
const INLINE_JSON_BYTES_MAX = 6 * RUN_OVERRIDES_BYTES_MAX + 2;

/** Returns the overrides to submit. With `isListed`, the payload becomes an item of a gathered array. */
export async function storePayload(
  context: ApiContext,
  job: Job,
  overrides: RunOverrides,
  isListed = false,
): Promise<RunOverrides> {
  const { name } = job;
  const inline = isListed ? undefined : inlinePayload(job, overrides);
  if (inline !== undefined) return inline;
  const { payload = 'null', ...others } = isListed ? overrides : withFittingInputs(job, overrides);
  const bytes = Buffer.byteLength(payload);
  if (bytes > EVENT_BYTES_MAX)
    throw new CodedError('too-large', `the payload has ${bytes} bytes as JSON, but the limit is ${EVENT_BYTES_MAX}`);
  const id = sha256Hex(context.makeRequestId()).slice(0, ID_LENGTH);
  const gzip = context.compression?.gzip;
  const parts = gzip && bytes > RUN_OVERRIDES_BYTES_MAX ? await packPayloadWith(gzip, payload) : packPayload(payload);
  if (parts.length > 1) context.onUpload?.(name, id);
  for (const [index, data] of parts.slice(0, -1).entries()) {
    const { type } = await submit(context, {}, { type: 'stage-payload', name, id, index, data });
    // The request is submitted all the same: it is refused for the same reason, unless it repeats an accepted one.
    if (type === 'refused') break;
  }
  const upload = { staged: parts.length - 1, last: parts.at(-1) as string };
  return { ...others, storedPayload: { id, bytes, ...(isListed && { count: 1 }), upload } };
}

/** Replaces each run's overrides by those of `storePayload`, and waits for the uploads of the job's earlier requests. */
export async function storeInOrder(
  context: ApiContext,
  job: Job,
  runs: Iterable<{ change?: RunOverrides }>,
  isListed = false,
): Promise<void> {
  const large: { change?: RunOverrides }[] = [];
  for (const run of runs) {
    const inline = isListed ? undefined : run.change && inlinePayload(job, run.change);
    if (inline !== undefined) run.change = inline;
    else if (run.change !== undefined) large.push(run);
  }
  const storeAll = async (): Promise<void> => {
    for (const run of large) run.change &&= await storePayload(context, job, run.change, isListed);
  };
  const upload = large.length === 0 ? undefined : storeAll();
  await context.compression?.order.wait(job.name, upload);
  await upload;
}

/** Like `storeInOrder`, for one payload. */
export async function storeOneInOrder(
  context: ApiContext,
  job: Job,
  overrides: RunOverrides,
  isListed = false,
): Promise<RunOverrides> {
  // A small item of a gathered array is packed at once, so later requests need not wait for it.
  if (isListed && Buffer.byteLength(overrides.payload ?? '') <= RUN_OVERRIDES_BYTES_MAX) {
    await context.compression?.order.wait(job.name);
    return storePayload(context, job, overrides, isListed);
  }
  const run = { change: overrides };
  await storeInOrder(context, job, [run], isListed);
  return run.change;
}

/** Like `storePayload`, but returns undefined if the payload must be uploaded. */
export function inlinePayload(job: Job, overrides: RunOverrides): RunOverrides | undefined {
  return fitsInRow(job, overrides) ? withInputs(job, overrides) : undefined;
}

/** Only a stored payload can have more inputs than fit in a row. */
function withFittingInputs(job: Job, given: RunOverrides): RunOverrides {
  const overrides = withInputs(job, given);
  const oversized = new Set(oversizedInputs(overrides));
  if (oversized.size === 0) return overrides;
  const fields = Object.entries(overrides.payloadInputs ?? {}).map(([name, value]) => [
    name,
    oversized.has(name) ? null : value,
  ]);
  return { ...overrides, payloadInputs: Object.fromEntries(fields) };
}

function withInputs({ inputs }: Job, overrides: RunOverrides): RunOverrides {
  return inputs === null ? overrides : withPayloadInputs(overrides, (field) => Object.hasOwn(inputs, field));
}

/** Such a payload needs no quota, is shown by the API, and reaches nodes of every version. */
export function fitsInRow(job: Job, overrides: RunOverrides): boolean {
  if (overrides.payload === undefined) return true;
  const bytes = Buffer.byteLength(overrides.payload);
  if (bytes > INLINE_JSON_BYTES_MAX) return false;
  if (!takesJson(job.executor))
    return bytes <= RUN_OVERRIDES_BYTES_MAX || bytesOfValue(JSON.parse(overrides.payload)) <= RUN_OVERRIDES_BYTES_MAX;
  if (job.inputs === null) return bytes <= INPUT_BYTES_MAX;
  const config = configWithFields({ ...job, executorConfig: optionsOfRun(job, overrides) });
  return Buffer.byteLength(inputText(config['input'] ?? null, config[WRITTEN_INPUT])) <= INPUT_BYTES_MAX;
}

/** A string is measured without its quotes and escapes. */
export function bytesOfValue(value: Json): number {
  return Buffer.byteLength(typeof value === 'string' ? value : JSON.stringify(value));
}

/** Every run of a workflow run has a copy of the inputs. Returns the largest ones, without which the rest fit in a row. */
function oversizedInputs({ payloadInputs = {} }: RunOverrides): readonly string[] {
  let left = RUN_OVERRIDES_BYTES_MAX;
  return Object.entries(payloadInputs)
    .map(([name, value]) => ({ name, bytes: name.length + Buffer.byteLength(JSON.stringify(value)) }))
    .sort((one, other) => one.bytes - other.bytes)
    .flatMap(({ name, bytes }) => {
      left -= bytes;
      return left < 0 ? [name] : [];
    });
}

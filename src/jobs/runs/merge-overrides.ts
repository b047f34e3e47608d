/** Merges a request with `on_same_key: update` or `postpone` into the waiting run that has its deduplication key. */

import { kindOf, takesJson } from '../executor-kinds/executor-kinds.ts';
import type { ExecutorConfig } from '../options/option-reader.ts';
import { RUN_OVERRIDES_BYTES_MAX, type Supplied, type SuppliedOverrides } from '../run.ts';
import { mentionsSecrets } from '../secrets/references.ts';
import { withRunInputs } from '../values/inputs.ts';
import { WRITTEN_INPUT } from '../values/raw-input.ts';
import { joinVariables, readVariables, writeVariables } from '../values/variables.ts';
import { DEPTH_IN_APPLY, followExecutor, payloadJson, payloadOptionOf } from './follow-executor.ts';

/** A scope identifies a token's restrictions. This value marks overrides from two scopes, and matches no token. */
const MIXED = 'mixed';

/**
 * Changes only what `update` supplies: the command, the payload, the tags, the node, and individual variables and
 * inputs. Values are never concatenated, so each one refers to the same secrets as before. If the merge is refused,
 * returns the reason as a string.
 */
export function mergeRunOverrides(waiting: SuppliedOverrides, update: SuppliedOverrides): SuppliedOverrides | string {
  if (exposes(waiting, update) || exposes(update, waiting))
    return 'a command or variables from a limited token cannot be combined with secrets or tags from another caller';
  const { executor = waiting.executor } = update;
  const { executorConfig: _config, supplied: _supplied, ...placement } = waiting;
  // Options of the job's previous executor are converted, or dropped if they do not fit the current one.
  const moved = executor === undefined ? waiting : followExecutor({ executor, inputs: null }, waiting, DEPTH_IN_APPLY);
  const earlier: SuppliedOverrides = executor === moved.executor ? moved : placement;
  const { executorConfig, supplied } = takesJson(executor ?? '')
    ? mergeInput(earlier, update)
    : mergeOptions(earlier, update);
  if (
    bytesOf(executor, executorConfig) >
    Math.max(RUN_OVERRIDES_BYTES_MAX, bytesOf(executor, update.executorConfig ?? {}))
  )
    return `its overrides would exceed ${RUN_OVERRIDES_BYTES_MAX} bytes`;
  return {
    ...placement,
    ...update,
    ...(executor === undefined ? {} : { executorConfig }),
    ...(supplied === undefined ? {} : { supplied }),
  };
}

/** Whether the overrides have a payload, in either form. */
export function carriesPayload(change: SuppliedOverrides): boolean {
  return change.storedPayload !== undefined || payloadJson(change) !== undefined;
}

interface Merged {
  readonly executorConfig: ExecutorConfig;
  readonly supplied: Supplied | undefined;
}

/** Whether a restricted token's command (in `code`) would gain secrets or nodes that another caller supplied. */
function exposes(code: SuppliedOverrides, other: SuppliedOverrides): boolean {
  const scope = code.supplied?.scope;
  if (scope === undefined || scope === other.supplied?.scope) return false;
  return other.tags !== undefined || mentionsSecrets(other.executorConfig?.['env']);
}

function mergeOptions(waiting: SuppliedOverrides, update: SuppliedOverrides): Merged {
  const merged = { ...waiting.executorConfig, ...update.executorConfig };
  const texts = [waiting, update].map(({ executorConfig }) => String(executorConfig?.['env'] ?? ''));
  // Parse the variables and write them again, so that repeated updates of one variable do not grow the text.
  const variables = readVariables(joinVariables(...texts));
  const hasVariables = 'env' in merged && typeof variables !== 'string';
  const scopes = new Set([waiting, update].flatMap(({ supplied }) => supplied?.scope ?? []));
  const [scope] = scopes.size > 1 ? [MIXED] : scopes;
  const hasPayload = (payloadOptionOf(update.executor ?? '')?.option ?? '') in (update.executorConfig ?? {});
  const { isText } = (hasPayload ? update : waiting).supplied ?? {};
  const supplied = { ...(isText === undefined ? {} : { isText }), ...(scope === undefined ? {} : { scope }) };
  return {
    executorConfig: hasVariables ? { ...merged, env: writeVariables(variables) } : merged,
    supplied: Object.keys(supplied).length === 0 ? undefined : supplied,
  };
}

/** A function has one `input`: the newest payload, with the inputs of all requests as fields. */
function mergeInput(waiting: SuppliedOverrides, update: SuppliedOverrides): Merged {
  const hasPayload = update.executorConfig !== undefined && update.supplied?.isJobInput !== true;
  const base = hasPayload || waiting.executorConfig === undefined ? update : waiting;
  const config = base.executorConfig ?? {};
  const inputs = { ...waiting.supplied?.inputs, ...update.supplied?.inputs };
  if (Object.keys(inputs).length === 0) return { executorConfig: config, supplied: undefined };
  return { executorConfig: withRunInputs(config, inputs), supplied: { ...base.supplied, inputs } };
}

function bytesOf(executor: string | undefined, config: ExecutorConfig): number {
  const payload = kindOf(executor ?? '')?.payload;
  return Object.entries(config).reduce((sum, [name, value]) => {
    if (name === WRITTEN_INPUT) return sum;
    const text = typeof value === 'string' ? value : JSON.stringify(value);
    return sum + Buffer.byteLength(text, name === payload?.option && payload.isBase64 === true ? 'base64' : 'utf8');
  }, 0);
}

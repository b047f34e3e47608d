/** Merges a request with `on_same_key: update` or `postpone` into the waiting run that has its deduplication key. */
import { takesJson } from '../executor-kinds/executor-kinds.ts';
import { hasPayload, RUN_OVERRIDES_BYTES_MAX, type RunOverrides } from '../run.ts';
import { mentionsSecrets } from '../secrets/references.ts';
import { writeVariables } from '../values/variables.ts';
import { variablesOfRun } from './run-executor.ts';

/** A scope identifies a token's restrictions. This value marks overrides from two scopes, and matches no token. */
const MIXED = 'mixed';
/** With all JSON escapes, the run's row must still fit in one step of a restore. */
const ENCODED_BYTES_MAX = 480_000;

/**
 * Changes only what `update` supplies: the command, the payload, the tags, the node, and individual variables and
 * inputs. Values are never concatenated, so each one refers to the same secrets as before. If the merge is refused,
 * returns the reason as a string.
 */
export function mergeRunOverrides(waiting: RunOverrides, update: RunOverrides): RunOverrides | string {
  if (exposes(waiting, update) || exposes(update, waiting))
    return 'a command or variables from a limited token cannot be combined with secrets or tags from another caller';
  const { inputValues: earlierInputs = {}, ...kept } = withoutReplaced(waiting, update);
  const variables = variablesOfRun(update);
  const env = writeVariables({ ...variablesOfRun(kept), ...variables });
  const inputs = Object.entries(earlierInputs).filter(([name]) => !Object.hasOwn(variables, name));
  const merged: RunOverrides = {
    ...kept,
    ...update,
    ...(update.executorConfig && {
      executorConfig: { ...kept.executorConfig, ...update.executorConfig, ...(env !== '' && { env }) },
    }),
    ...(inputs.length > 0 && { inputValues: { ...Object.fromEntries(inputs), ...update.inputValues } }),
    ...(kept.scope && update.scope && kept.scope !== update.scope && { scope: MIXED }),
    // The references were authorized as that executor reads them.
    ...(kept.hasReferences && kept.acceptedFor && { acceptedFor: kept.acceptedFor }),
  };
  const isTooLarge =
    bytesOf(merged) > Math.max(RUN_OVERRIDES_BYTES_MAX, bytesOf(update)) ||
    Buffer.byteLength(JSON.stringify(merged)) > ENCODED_BYTES_MAX;
  return isTooLarge ? `its overrides would exceed ${RUN_OVERRIDES_BYTES_MAX} bytes` : merged;
}

/** Drops a payload that the update replaces, and a command or variables for an executor that the job no longer has. */
function withoutReplaced(waiting: RunOverrides, update: RunOverrides): RunOverrides {
  const { payload: _text, storedPayload: _stored, hasReferences: _flag, payloadInputs: _fields, ...others } = waiting;
  const kept: RunOverrides = hasPayload(update) ? others : waiting;
  const { executor, executorConfig: _config, scope: _scope, ...portable } = kept;
  return (update.acceptedFor ?? executor) === executor ? kept : portable;
}

/** Whether a restricted token's command (in `code`) would gain secrets or nodes that another caller supplied. */
function exposes(code: RunOverrides, other: RunOverrides): boolean {
  if (code.scope === undefined || code.scope === other.scope) return false;
  return other.tags !== undefined || mentionsSecrets(other.executorConfig?.['env'], other.inputValues);
}

/** A function's payload counts too, because nodes limit the input that it forms with the inputs. */
function bytesOf({ executorConfig, inputValues, payload = '', acceptedFor = '' }: RunOverrides): number {
  const texts = takesJson(acceptedFor)
    ? [payload, JSON.stringify(inputValues)?.slice(1)]
    : [...Object.values(executorConfig ?? {}), ...Object.entries(inputValues ?? {})];
  return Buffer.byteLength(texts.join(''));
}

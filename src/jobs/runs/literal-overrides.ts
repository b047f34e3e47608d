/**
 * Makes a caller's payload and inputs literal by escaping whatever looks like a secret reference. Escapes need no mark
 * on the run, so they hold through updates by key, retries and restores, and under a leader of an earlier version.
 */
import { takesJson } from '../executor-kinds/executor-kinds.ts';
import type { ExecutorConfig } from '../options/option-reader.ts';
import type { SuppliedOverrides } from '../run.ts';
import { escapeExactly, mentionsSecrets, resolveOptions, secretNames } from '../secrets/references.ts';
import type { Json } from '../values/field-types.ts';
import { type InputValues, withRunInputs } from '../values/inputs.ts';
import { inputText, WRITTEN_INPUT, withInput } from '../values/raw-input.ts';
import { readVariables, type Variables, writeVariables } from '../values/variables.ts';
import { payloadOptionOf } from './follow-executor.ts';

/** `inputNames` tells inputs from other environment variables, which configure the run and keep their references. */
export function literalOverrides(change: SuppliedOverrides, inputNames: readonly string[]): SuppliedOverrides {
  const { executor, executorConfig: config, supplied } = change;
  if (executor === undefined || !config || !mentionsSecrets(change)) return change;
  if (!takesJson(executor)) return { ...change, executorConfig: escapeTextOptions(executor, config, inputNames) };
  const inputs = escapeValues(supplied?.inputs ?? {}, inputNames);
  // The job's own input keeps its references.
  const escaped = supplied?.isJobInput === true ? withRunInputs(config, inputs) : escapeInput(config);
  return {
    ...change,
    executorConfig: withLiteralKeys(escaped),
    // An update by key copies the supplied inputs into the options again.
    ...(supplied?.inputs && { supplied: { ...supplied, inputs } }),
  };
}

/** Removes the escapes for display, unless they are needed to tell text from a reference. */
export function unescapedOverrides(change: SuppliedOverrides): SuppliedOverrides {
  const { executor = '', executorConfig: config } = change;
  if (!config || !mentionsSecrets(config) || secretNames(executor, config).length > 0) return change;
  return { ...change, executorConfig: resolveOptions(executor, config, () => '') };
}

/** A key of `input` is never a reference, but would be taken for one in the JSON text that accompanies the value. */
export function withLiteralKeys(config: ExecutorConfig): ExecutorConfig {
  const { input = null, [WRITTEN_INPUT]: written } = config;
  if (typeof written !== 'string' || !written.includes('secret:') || inputText(input, written) !== written)
    return config;
  const hide = (all: string, colon?: string): string =>
    colon === undefined ? all : all.replaceAll('secret:', 'secret\\u003a');
  return { ...config, [WRITTEN_INPUT]: written.replace(STRING_OR_KEY, hide) };
}

const STRING_OR_KEY = /"[^"\\]*(?:\\.[^"\\]*)*"(\s*:)?/g;

function escapeInput(config: ExecutorConfig): ExecutorConfig {
  const { input = null, [WRITTEN_INPUT]: written } = config;
  const text = inputText(input, written).replace(STRING_OR_KEY, (all: string, colon?: string) =>
    colon === undefined ? JSON.stringify(escapeExactly(JSON.parse(all) as string)) : all,
  );
  return { ...config, ...withInput({}, JSON.parse(text) as Json, text) };
}

function escapeTextOptions(executor: string, config: ExecutorConfig, inputNames: readonly string[]): ExecutorConfig {
  const escaped = escapeValues(config, [payloadOptionOf(executor)?.option ?? '']);
  if (inputNames.length === 0) return escaped;
  // The request's variables have been validated.
  const variables = readVariables(String(config['env'])) as Variables;
  return { ...escaped, env: writeVariables(escapeValues(variables, inputNames)) };
}

function escapeValues<Values extends ExecutorConfig | InputValues>(values: Values, names: readonly string[]): Values {
  const escaped = Object.entries(values).map(([name, value]) => [
    name,
    typeof value === 'string' && names.includes(name) ? escapeExactly(value) : value,
  ]);
  return Object.fromEntries(escaped);
}

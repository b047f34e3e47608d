/** Converts a run's overrides from format 1, which stored the payload and inputs as options of the job's executor. */
import { compactJson } from '../../../base/json/json-parts.ts';
import { depthOfJson, JSON_DEPTH_MAX } from '../../../base/text/json-depth.ts';
import type { Payload } from '../../../jobs/executor-kinds/executor-kind.ts';
import { payloadOptionOf } from '../../../jobs/executor-kinds/executor-kinds.ts';
import type { RunOverrides } from '../../../jobs/run.ts';
import { variablesOfRun } from '../../../jobs/runs/run-executor.ts';
import { readReferences } from '../../../jobs/secrets/payload-references.ts';
import { escapeExactly, mentionsSecrets } from '../../../jobs/secrets/references.ts';
import type { InputValues } from '../../../jobs/values/inputs.ts';
import { inputText, WRITTEN_INPUT } from '../../../jobs/values/raw-input.ts';
import { VARIABLE_NAME, writeVariables } from '../../../jobs/values/variables.ts';
import { withPayloadInputs } from '../../../jobs/workflows/run-inputs.ts';

export interface OldOverrides
  extends Pick<RunOverrides, 'executor' | 'executorConfig' | 'tags' | 'targets' | 'node' | 'event' | 'storedPayload'> {
  /** Absent below feature level 10. */
  readonly supplied?: {
    /** A function's inputs. They are also merged into the option `input`. */
    readonly inputs?: InputValues;
    /** There was no payload, so `input` is a copy of the job's. */
    readonly isJobInput?: true;
    /** The payload is a string that looks like JSON. */
    readonly isText?: true;
    readonly scope?: string;
  };
}

interface OldRun {
  /** Absent if the run mentions no secrets, or was stored before they existed. */
  readonly readsSecrets?: true;
  readonly workflow?: unknown;
}

/**
 * `run` is the row that holds the overrides; omit it for a follow-up. A command's inputs stay in `env`, because only
 * the job could tell them from other variables. They have the same effect there.
 */
export function convertOverrides(old: OldOverrides, run?: OldRun): RunOverrides {
  const { executor, executorConfig, supplied: { inputs, scope } = {}, ...others } = old;
  if (executor === undefined) return others;
  const source = payloadOptionOf(executor);
  const payload = source === null ? undefined : payloadOf(old, source);
  const moved = [source?.option, WRITTEN_INPUT, ...(source?.replaces ?? [])];
  const options = Object.entries(executorConfig ?? {}).filter(([name]) => !moved.includes(name));
  const split: RunOverrides = {
    ...others,
    ...(options.length > 0 && { executor, executorConfig: Object.fromEntries(options) }),
    ...(payload !== undefined && { payload, acceptedFor: executor }),
    ...(inputs !== undefined && { inputValues: inputs, acceptedFor: executor }),
    ...(scope !== undefined && { scope }),
  };
  const overrides =
    run === undefined || run.readsSecrets === true ? readReferences(split) : withLiteralVariables(split);
  const passesInputs = run === undefined || run.workflow !== undefined;
  return passesInputs ? withPayloadInputs(overrides, (name) => VARIABLE_NAME.test(name)) : overrides;
}

function payloadOf({ executorConfig, supplied, storedPayload }: OldOverrides, source: Payload): string | undefined {
  const value = executorConfig?.[source.option];
  if (value === undefined || storedPayload !== undefined || supplied?.isJobInput === true) return undefined;
  if (source.isJson === true) return compactJson(inputText(value, executorConfig?.[WRITTEN_INPUT]));
  const text = source.isBase64 === true ? Buffer.from(String(value), 'base64').toString() : String(value);
  return supplied?.isText !== true && wasJsonValue(text) ? text : JSON.stringify(text);
}

/** Values were stored as compact JSON of limited depth, null as no payload, and strings without their quotes. */
function wasJsonValue(text: string): boolean {
  if (!/^[-\d[{tf]/.test(text) || depthOfJson(text) > JSON_DEPTH_MAX) return false;
  try {
    JSON.parse(text);
    return compactJson(text) === text;
  } catch {
    return false;
  }
}

function withLiteralVariables(overrides: RunOverrides): RunOverrides {
  if (!mentionsSecrets(overrides.executorConfig?.['env'])) return overrides;
  const variables = Object.entries(variablesOfRun(overrides)).map(([name, value]) => [name, escapeExactly(value)]);
  const env = writeVariables(Object.fromEntries(variables));
  return { ...overrides, executorConfig: { ...overrides.executorConfig, env } };
}

/** Finds the values of a job's inputs for one run, which a workflow run passes on to the job's descendants. */
import type { Job } from '../job-fields.ts';
import type { RunOverrides } from '../run.ts';
import { variablesOfRun } from '../runs/run-executor.ts';
import { withEscapedPayload } from '../secrets/payload-references.ts';
import { fillText, secretNamesIn } from '../secrets/references.ts';
import type { JsonMap } from '../values/field-types.ts';
import { defaultInputs, type InputValues, readInputs } from '../values/inputs.ts';
import type { WorkflowContext } from './workflow.ts';

export function inputsOfRun(
  { inputs }: Job,
  overrides: RunOverrides = {},
): Pick<WorkflowContext, 'inputs' | 'omittedInputs'> {
  if (inputs === null) return {};
  const given = { ...overrides.payloadInputs, ...variablesOfRun(overrides), ...overrides.inputValues };
  // Other fields and variables are not inputs, so their validation errors are ignored.
  const values = Object.entries(readInputs(inputs, given, [])).map(([name, value]) => {
    if (typeof value === 'string') return [name, unescaped(value)] as const;
    // A number that is written as `1.10` stays text.
    const text = given[name];
    return [name, typeof text === 'string' && text !== String(value) ? text : value] as const;
  });
  const defaults = Object.entries(defaultInputs(inputs)).filter(([name]) => given[name] !== null);
  const omittedInputs = Object.keys(inputs).filter((name) => given[name] === null).length;
  return { inputs: Object.fromEntries([...defaults, ...values]), ...(omittedInputs > 0 && { omittedInputs }) };
}

/** Notes the fields of a function's payload that set inputs, so that the state machine need not parse the payload. */
export function withPayloadInputs(overrides: RunOverrides, isInput: (name: string) => boolean): RunOverrides {
  if (overrides.acceptedFor !== 'function' || overrides.payload?.startsWith('{') !== true) return overrides;
  const { payload = '{}' } = withEscapedPayload(overrides.acceptedFor, overrides);
  const fields = Object.entries(JSON.parse(payload) as JsonMap).filter(
    ([name, value]) => isInput(name) && typeof value !== 'object',
  );
  return fields.length === 0 ? overrides : { ...overrides, payloadInputs: Object.fromEntries(fields) as InputValues };
}

/** Descendants get their inputs literally, so escapes are removed here. A real reference stays text. */
function unescaped(text: string): string {
  return text.includes('secret:') && secretNamesIn(text).length === 0 ? fillText(text, () => '') : text;
}

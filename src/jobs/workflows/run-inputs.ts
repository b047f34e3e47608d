/** Finds the values of a job's inputs for one run, which a workflow run passes on to the job's descendants. */
import type { Job } from '../job-fields.ts';
import type { RunOverrides } from '../run.ts';
import { fillText, secretNamesIn } from '../secrets/references.ts';
import { isJsonMap, type JsonMap } from '../values/field-types.ts';
import { defaultInputs, type InputValues, readInputs } from '../values/inputs.ts';
import { readVariables } from '../values/variables.ts';

/** A run's inputs are stored in its options: as fields of `input`, or as environment variables. */
export function inputsOfRun({ inputs }: Job, change: RunOverrides | undefined): { readonly inputs?: InputValues } {
  if (inputs === null) return {};
  const { input = null, env = '' } = change?.executorConfig ?? {};
  const given = isJsonMap(input) ? input : readVariables(String(env));
  // Other fields and variables are not inputs, so their validation errors are ignored.
  const values = Object.entries(readInputs(inputs, given, [])).map(([name, value]) => {
    if (typeof value === 'string') return [name, unescaped(value)] as const;
    // A number that is written as `1.10` stays text.
    const text = (given as JsonMap)[name];
    return [name, typeof text === 'string' && text !== String(value) ? text : value] as const;
  });
  return { inputs: { ...defaultInputs(inputs), ...Object.fromEntries(values) } };
}

/** Descendants get their inputs literally, so escapes are removed here. A real reference stays text. */
function unescaped(text: string): string {
  return text.includes('secret:') && secretNamesIn(text).length === 0 ? fillText(text, () => '') : text;
}

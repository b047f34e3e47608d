import { CodedError } from '../../../base/errors.ts';
import { isJson } from '../../../base/text/decode.ts';
import type { Json } from '../../../jobs/job.ts';
import type { ExecutorConfig } from '../../../jobs/options/option-reader.ts';
import { withInput } from '../../../jobs/values/raw-input.ts';

/** Builds the query that selects jobs by labels such as `team=web`. */
export function metadataQuery(
  labels: string | readonly string[] = [],
  flag = '--label',
): Readonly<Record<string, string>> {
  const wanted = Object.entries(pairs(flag, [labels].flat()));
  return Object.fromEntries(wanted.map(([name, value]) => [`metadata[${name}]`, String(value)]));
}

export function pairs(flag: string, texts: readonly string[]): Readonly<Record<string, Json>> {
  return Object.fromEntries(
    texts.flatMap((text) => {
      const equals = text.indexOf('=');
      if (equals <= 0) throw new CodedError('invalid', `${flag} ${text}: write name=value`);
      const [name, value] = [text.slice(0, equals), text.slice(equals + 1)];
      return flag === '--executor-config' && name === 'input' ? Object.entries(inputOf(value)) : [[name, value]];
    }),
  );
}

function inputOf(text: string): ExecutorConfig {
  return isJson(text) ? withInput({}, JSON.parse(text) as Json, text) : { input: text };
}

/** Parses jobs from JSON or YAML. The format is detected from the content, because file extensions are unreliable. */
import { withRawTexts } from '../../api/raw-options.ts';
import { parseJsonTexts } from '../../base/text/decode.ts';
import { describeFormat } from '../../base/text/detect-format.ts';
import type { JobPosition } from './line-numbers.ts';
import { parseYamlTexts } from './yaml-jobs.ts';

export interface JobText {
  /** A job, or a list of jobs. */
  readonly value: unknown;
  readonly place: Omit<JobPosition, 'item'>;
  readonly warnings?: readonly string[];
}

interface TextSource {
  readonly file: string;
  /** Prefix for error messages. */
  readonly what: string;
}

/** Throws `invalid` with the line number. */
export async function parseJobTexts(text: string, { file, what }: TextSource): Promise<readonly JobText[]> {
  const isNamedYaml = /\.ya?ml$/i.test(file);
  if (JSON_START.test(text)) {
    try {
      return parseJson(text, what);
    } catch (error) {
      // It may be flow-style YAML.
      if (!isNamedYaml) throw error;
    }
  } else if (!isNamedYaml && isNotYaml(text)) return parseJson(text, what);
  const parsed = await parseYamlTexts(text, what);
  return parsed.map((part) => ({
    value: withRawTexts(part),
    place: { text, linesBefore: 0, document: part.document },
    warnings: part.warnings,
  }));
}

/** Matches after leading comments too, so that the JSON parser reports them. */
const JSON_START = /^\s*(?:\/[/*].*\s+)*[{[]/;

/** For empty or foreign content, the JSON parser gives the better error. */
function isNotYaml(text: string): boolean {
  return text.trim() === '' || describeFormat(text)?.startsWith('YAML') === false;
}

function parseJson(text: string, what: string): readonly JobText[] {
  let offset = 0;
  let linesBefore = 0;
  return parseJsonTexts(text, what).map((part) => {
    const begin = text.indexOf(part.text, offset);
    linesBefore += text.slice(offset, begin).split('\n').length - 1;
    const place = { text: part.text, linesBefore, document: 0 };
    linesBefore += part.text.split('\n').length - 1;
    offset = begin + part.text.length;
    return { value: withRawTexts(part), place };
  });
}

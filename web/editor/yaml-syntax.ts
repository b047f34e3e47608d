/** The draft as a job file, read and written as the CLI does. */
import { messageOf } from '../../src/base/errors.ts';
import { parseYamlTexts, writeYamlJob } from '../../src/jobs/files/yaml-jobs.ts';
import { parseExactly, rawTextOf } from '../format/exact-json.ts';
import { isDocument, type Syntax } from '../format/job-document.ts';

export const YAML_SYNTAX: Syntax = {
  name: 'YAML',
  read(text) {
    try {
      const parts = parseYamlTexts(text, 'The text');
      const [document, ...others] = parts.flatMap((part) => parseExactly(part.text));
      if (!isDocument(document) || others.length > 0)
        return { type: 'broken', why: 'The text must contain exactly one job.' };
      return { type: 'document', document, warnings: parts.flatMap(({ warnings }) => warnings) };
    } catch (error) {
      return { type: 'broken', why: messageOf(error) };
    }
  },
  write: (document) => writeYamlJob(document, rawTextOf),
};

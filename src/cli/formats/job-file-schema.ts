/** The JSON schema of a job file, for editors. It has the usual spelling of each field; `plan` accepts more. */
import { JOB_DOCUMENT } from '../../api/job-schemas.ts';
import { integer, listOf, object, oneOf, optional, type Schema, text, word } from '../../base/json/shape.ts';

const JOB_OR_QUEUE: Schema = {
  ...JOB_DOCUMENT.schema,
  properties: {
    kind: word(['queue'], 'gives the job the defaults of a queue').schema,
    ...JOB_DOCUMENT.schema.properties,
  },
};

const CALENDAR = object({
  kind: word(['calendar']),
  name: text(),
  closed: optional(oneOf(listOf(text(), 'closed days and hours'), text('closed days and hours, one per line'))),
  file: optional(text('instead of `closed`: a URL, or a path relative to this file')),
  observances: optional(word(['skip', 'keep'], 'what to do with the days that `file` marks as observances')),
  timed_events: optional(word(['skip', 'keep'], 'what to do with the events in `file` that have times')),
  ends: optional(text('the last day that the calendar covers, or `never`')),
});

const LIMIT = object({
  kind: word(['limit']),
  name: text(),
  units: optional(integer('the capacity')),
  rate: optional(text('the rate limit, such as `100/minute`')),
});

const DOCUMENT = { $ref: '#/definitions/document' };

export const JOB_FILE_SCHEMA = {
  $schema: 'http://json-schema.org/draft-07/schema#',
  title: 'Carillon job file',
  anyOf: [DOCUMENT, { type: 'array', items: DOCUMENT }],
  definitions: { document: { anyOf: [JOB_OR_QUEUE, CALENDAR.schema, LIMIT.schema] } },
};

// Generates answers.md from the schemas of the OpenAPI document.
import { load } from './load.mjs';
import { code, page, table } from './markdown.mjs';
import { linkedRows, rowsOf, sharedTables, sharedTableTexts } from './shared-tables.mjs';

const { COMMON_QUERY } = await load('api/operation-table');
const { openApiDocument } = await load('api/openapi');
const { DOCUMENT_FIELDS } = await load('jobs/job-fields');

const HIDDEN_JOB_FIELDS = DOCUMENT_FIELDS.filter(({ isHidden }) => isHidden).map(({ json }) => json);
const HEAD = ['Field', 'Type', 'Meaning'];

/** The schemas that others extend, which therefore serve as shared tables. */
const EXTENDED_BY = {
  Backfill: ['WholeBackfill'],
  Batch: ['EndedBatch'],
  Fire: ['PastFire'],
  JobDocument: ['Job'],
  Leader: ['Member'],
  Preview: ['Check'],
  Queue: ['WholeQueue'],
  Run: ['ListedRun', 'WholeRun'],
  ScheduleDocument: ['QueueSchedule'],
  WorkerAnswer: ['WorkerAnswerLine'],
  WorkerCall: ['WorkerLine'],
  WorkflowRun: ['WholeWorkflowRun'],
};

const SHARED = [
  { title: 'Scan progress', usedBy: ['ChangedRuns', 'CountedRuns', 'FoundRuns'] },
  { title: 'Queue action progress', usedBy: ['DiscardedFailures', 'RetriedFailures'] },
  { title: 'Token permissions', usedBy: ['Token', 'Whoami'] },
];

export function responsesPage(operations) {
  const { schemas } = openApiDocument(operations, COMMON_QUERY, '').components;
  const sections = new Map(Object.entries(schemas).map(([name, schema]) => [name, schemaRows(schema)]));
  const shared = sharedTables(SHARED, sections);
  const bases = Object.entries(EXTENDED_BY).map(([title, usedBy]) => ({
    title,
    usedBy,
    rows: rowsOf(sections, title),
  }));
  const tables = [...bases, ...shared];
  return page(
    'API responses',
    'Times are RFC 3339 in UTC. Later versions may add fields, and job fields at their default may be omitted. `output` contains the last 256,000 bytes of an attempt, followed by the failure reason, such as `exit status 3`. One response carries up to 8 MiB of full outputs; further outputs are truncated to their tail. Consecutive scheduled times that were skipped or missed for the same reason form one item.',
    'The `Carillon-Replaced` header is `true` if the request replaced an existing job, `X-Whom` identifies the responding node, and `Carillon-Warning` has its warnings.',
    ...[...sections].flatMap(([name, rows]) => [
      `## ${name}`,
      ...(name === 'JobDocument'
        ? jobDocumentTexts(rows)
        : linkedRows({ name, rows, tables, head: HEAD, lead: 'Has the fields of' })),
    ]),
    '## Shared fields',
    ...sharedTableTexts(shared, HEAD),
  );
}

function jobDocumentTexts(rows) {
  return [
    '[Job fields](job-fields.md) gives the meaning and default of each field. These are their JSON types:',
    table(
      ['Field', 'Type'],
      rows.filter(([name]) => !HIDDEN_JOB_FIELDS.includes(name.split('`')[1])).map(([name, type]) => [name, type]),
    ),
  ];
}

/** Describes a type. A schema with a title is linked to the page of API responses. */
export function shapeText({ title, $ref, type, anyOf, allOf, items, enum: words, format, additionalProperties }) {
  const name = title ?? $ref?.split('/').at(-1);
  if (name !== undefined) return `[${name}](${title === undefined ? '' : 'answers.md'}#${name.toLowerCase()})`;
  if (words !== undefined) return words.map((word) => code(word === '' ? '""' : word)).join(', ');
  if (allOf !== undefined)
    return `${shapeText(allOf[0])} with ${Object.keys(allOf[1].properties).map(code).join(', ')}`;
  if (anyOf !== undefined) return anyOf.map(shapeText).join(' or ');
  if (type === 'array') return `a list of ${shapeText(items)}`;
  if (type === 'object') return additionalProperties === undefined ? 'an object' : 'a map';
  if (format === 'date-time') return 'time';
  return TYPES[type] ?? 'any JSON';
}

const TYPES = { string: 'string', integer: 'integer', number: 'number', boolean: 'boolean', null: 'null' };

function schemaRows({ properties = {}, required = [] }) {
  return Object.entries(properties).map(([name, schema]) => [
    code(name),
    `${shapeText(schema)}${required.includes(name) ? '' : '; optional'}`,
    schema.description ?? '',
  ]);
}

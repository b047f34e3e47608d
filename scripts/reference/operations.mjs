// Generates operations.md from the table of API operations.
import { load } from './load.mjs';
import { code, linkTo, listOf, page, table } from './markdown.mjs';
import { shapeText } from './responses.mjs';
import { linkedRows, sharedTables, sharedTableTexts } from './shared-tables.mjs';

const { COMMON_QUERY } = await load('api/operation-table');
const { past } = await load('api/query-parsers');
const { fieldDescription } = await load('api/openapi');

const HEAD = ['Field', 'Meaning', 'Allowed'];

/** `run` stands for the query of that operation, and `run body` for its body fields. */
const SHARED = [
  { title: 'Job list parameters', usedBy: ['list', 'missed', 'score'] },
  {
    title: 'Scheduled time range',
    usedBy: ['fires', 'missed', 'queue-schedule-fires', 'queue-schedule-missed', 'queue-schedule-backfill'],
    only: ['from', 'to'],
  },
  {
    title: 'Missed time parameters',
    usedBy: ['missed', 'queue-schedule-missed', 'queue-schedule-backfill'],
    only: ['also', 'as_scheduled'],
  },
  { title: 'Wait parameters', usedBy: ['run', 'exec', 'run-stop'], only: ['wait', 'timeout'] },
  { title: 'Run overrides', usedBy: ['run body', 'exec body'] },
  {
    title: 'Run history parameters',
    usedBy: ['run-again', 'run-list'],
    only: ['state', 'since', 'until', 'q', 'group', 'node', 'key', 'metadata[name]=value', 'limit', 'cursor'],
  },
  {
    title: 'Scan parameters',
    usedBy: ['run-find', 'run-count', 'runs-cancel', 'runs-retry', 'runs-now', 'runs-discard', 'runs-delete'],
    only: ['timeout', 'cursor'],
  },
  {
    title: 'Run filters',
    usedBy: [
      'run-find',
      'run-count',
      'run-page',
      'run-search',
      'run-list',
      'runs-cancel',
      'runs-retry',
      'runs-now',
      'runs-discard',
      'runs-delete',
    ],
  },
  { title: 'Bulk action parameters', usedBy: ['runs-cancel', 'runs-retry', 'runs-now', 'runs-discard', 'runs-delete'] },
  {
    title: 'Failure filters',
    usedBy: ['queue-failures', 'queue-retrying', 'queue-retry', 'queue-discard'],
    only: ['group', 'since', 'until', 'key', 'run'],
  },
  {
    title: 'Queue action parameters',
    usedBy: ['queue-retry', 'queue-discard', 'queue-run-now'],
    only: ['timeout', 'cursor'],
  },
  { title: 'Backfill fields', usedBy: ['backfill-start body', 'backfill-check body'] },
];

export function operationsPage(operations) {
  const sections = new Map(
    operations.flatMap(({ name, query = {}, fields = {} }) => [
      [name, paramRows(query)],
      [`${name} body`, paramRows(fields)],
    ]),
  );
  const tables = sharedTables(SHARED, sections);
  const params = (name, lead) => linkedRows({ name, rows: sections.get(name), tables, head: HEAD, lead });
  const httpOnly = operations.filter(({ nats }) => nats === null).map(({ name }) => linkTo(name));
  return page(
    'API operations',
    `Most operations are available over both HTTP and NATS, with the same JSON. These ${httpOnly.length} are available only over HTTP: ${listOf(httpOnly)}.`,
    'NATS subjects start with `carillon.<cluster>.api.`, and the request is one JSON object with the names, IDs and query fields. The [API guide](../api.md) describes both transports, and `GET /v1/openapi.json` returns an OpenAPI document.',
    'The server ignores `Content-Type` and does not accept compressed bodies. If a response exceeds the NATS `max_payload`, the server truncates it and explains how in `Carillon-Warning`; a job or a paginated list is rejected with 413 instead.',
    'Streams send a keep-alive (a comment or a `waiting` message) at least every 10 s. At most 1,000 clients can watch one server for changes. Once half of that capacity is in use, change streams end after an hour over HTTP, and after a minute for a plain NATS request.',
    `A *time expression* is ${past.allowed}. A date that ends a selection includes that day, except in a backfill and in \`missed\`, where it means 00:00.`,
    'All operations take the [common parameters](#common-parameters). Fields that several operations take are listed once, under [Shared parameters](#shared-parameters).',
    ...operations.map((operation) => operationText(operation, params)),
    `## Common parameters\n\n${table(HEAD, paramRows(COMMON_QUERY))}`,
    '## Shared parameters',
    ...sharedTableTexts(tables, HEAD),
  );
}

function operationText({ name, does, role, http, nats, body, answer, ...row }, params) {
  const { isStream, isDuplex, isSocket, isOpen, status = 200 } = row;
  const paths = http.map((route) => code(route.replace(/:(\w+)/g, '{$1}'))).join(', ');
  const requestText =
    body === undefined
      ? ''
      : ` ${isSocket ? 'Each message' : isDuplex ? 'Each request line' : 'The request body'} is ${shapeText(body.schema)}.`;
  const bodyTexts = params(`${name} body`, 'Body fields: the');
  const events = isStream ? answer.schema.anyOf : undefined;
  const shown =
    events === undefined
      ? `${isStream || isDuplex || isSocket ? 'a stream of ' : ''}${shapeText(answer.schema)}`
      : 'these events';
  return [
    `## ${name}\n\n${does[0].toUpperCase()}${does.slice(1)}. ${paths}${nats === null ? '; HTTP only' : `; NATS ${code(nats)}`}.${requestText} Requires ${isOpen ? 'no token' : `the ${code(role)} role`}, and returns ${status} with ${shown}.`,
    ...(events === undefined ? [] : [eventTable(events)]),
    ...params(name, 'Takes the'),
    ...(bodyTexts[0]?.startsWith('|') ? ['Body fields:'] : []),
    ...bodyTexts,
  ].join('\n\n');
}

function eventTable(events) {
  return table(
    ['Event', 'Fields'],
    events.map(({ properties: { type, ...others } }) => [
      type.enum.map(code).join(', '),
      Object.entries(others)
        .map(([name, { description }]) => (description === undefined ? code(name) : `${code(name)}: ${description}`))
        .join('; '),
    ]),
  );
}

function paramRows(params) {
  return Object.entries(params).map(([name, param]) => [
    code('isMap' in param && name === 'metadata' ? 'metadata[name]=value' : name),
    fieldDescription(param),
    param.allowed?.replace(past.allowed, 'a [time expression](#api-operations)') ?? 'a map of strings',
  ]);
}

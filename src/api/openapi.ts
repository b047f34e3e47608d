/** Generates the OpenAPI 3.1 document from the operation table. Schemas with a title become shared components. */
import type { Schema } from '../base/json/shape.ts';
import { AS_OF_HEADER, STALE_HEADER } from '../jobs/staleness.ts';
import { PROBLEM } from './common-schemas.ts';
import { LINES_TYPE } from './http-constants.ts';
import type { JsonOut } from './json.ts';
import type { OperationDefinition, Params } from './operation-definition.ts';

type Json = Readonly<Record<string, JsonOut | undefined>>;
type Definitions = readonly (OperationDefinition & { readonly name: string })[];

export function openApiDocument(definitions: Definitions, everywhere: Params, version: string): Json {
  const components = new Map<string, Json>();
  const paths: Record<string, Record<string, Json>> = {};
  for (const definition of definitions) {
    const { name } = definition;
    for (const [index, route] of definition.http.entries()) {
      const [method = '', path = ''] = route.split(' ');
      const url = path.replace(/:(\w+)/g, '{$1}');
      const id = index === 0 ? name : `${name}-${index + 1}`;
      paths[url] = {
        ...paths[url],
        [method.toLowerCase()]: operation(definition, { id, url, everywhere, components }),
      };
    }
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'Carillon',
      version,
      description: 'A fault-tolerant distributed job scheduler.',
      license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
    },
    servers: [{ url: '/' }],
    security: [{ token: [] }, {}],
    tags: TAGS,
    paths,
    components: {
      schemas: Object.fromEntries([...components].toSorted(([left], [right]) => (left < right ? -1 : 1))),
      headers: READ_HEADERS,
      securitySchemes: { token: { type: 'http', scheme: 'bearer', description: TOKEN } },
    },
  };
}

const TOKEN = 'a token from `carillon token create` or `--api-token-file`; each operation lists its required role';

const READ_HEADERS = {
  [STALE_HEADER]: {
    description: 'present if the data may be out of date: the server has no leader, or lags behind it',
    schema: { type: 'string', enum: ['no-leader', 'lagging'] },
  },
  [AS_OF_HEADER]: {
    description: `with \`${STALE_HEADER}\`: the data is complete at least up to this time`,
    schema: { type: 'string', format: 'date-time' },
  },
};

const READ_HEADER_REFERENCES = Object.fromEntries(
  Object.keys(READ_HEADERS).map((name) => [name, { $ref: `#/components/headers/${name}` }]),
);

const TAGS = [
  { name: 'job', description: 'jobs and their schedules' },
  { name: 'run', description: 'runs and their attempts' },
  { name: 'schedule', description: 'schedules without a job' },
  { name: 'node', description: 'nodes that run jobs' },
  { name: 'limit', description: 'concurrency and rate limits shared by jobs' },
  { name: 'secret', description: 'encrypted values for jobs' },
  { name: 'receiver', description: 'notification channels that are stored in the cluster' },
  { name: 'cluster', description: 'the servers, and the cluster as a whole' },
  { name: 'token', description: 'client tokens and permissions' },
  { name: 'join-token', description: 'tokens with which agents join' },
];

interface RouteContext {
  readonly id: string;
  readonly url: string;
  readonly everywhere: Params;
  readonly components: Map<string, Json>;
}

function operation(definition: OperationDefinition, { id, url, everywhere, components }: RouteContext): Json {
  const {
    does,
    role,
    nats,
    query = {},
    fields,
    body,
    answer,
    status = 200,
    otherAnswer,
    isStream,
    file,
    changes,
    isOpen,
  } = definition;
  const names = [...url.matchAll(/\{(\w+)\}/g)].map(([, name = '']) => name);
  const inPath = names.map((name) => ({ name, in: 'path', required: true, schema: { type: 'string' } }));
  const answered = { schema: reference(answer.schema, components) };
  const type = definition.isDuplex === true ? LINES_TYPE : 'application/json';
  const content = { [file ?? (isStream === true ? 'text/event-stream' : type)]: answered };
  const sent =
    body !== undefined && definition.isSocket !== true
      ? { required: true, content: { [type]: { schema: reference(body.schema, components) } } }
      : fields !== undefined
        ? { content: { 'application/json': { schema: fieldsSchema(fields) } } }
        : undefined;
  // The 202 response for a run that is still active has the same schema as the response for a finished run.
  const accepted =
    'wait' in query && changes === 'runs' ? { '202': { description: 'the run is still active', content } } : {};
  const problem = { 'application/problem+json': { schema: reference(PROBLEM.schema, components) } };
  const headers = definition.isRead === true ? { headers: READ_HEADER_REFERENCES } : {};
  return {
    operationId: id,
    summary: does,
    description: isOpen === true ? 'needs no token' : `needs the role ${role}`,
    ...(isOpen === true ? { security: [] } : {}),
    'x-role': role,
    tags: [nats?.split('.')[0] ?? 'cluster'],
    parameters: [...inPath, ...parameters({ ...query, ...everywhere })],
    ...(sent === undefined ? {} : { requestBody: sent }),
    // OpenAPI has no field for what a client sends on a socket.
    ...(body && definition.isSocket && { 'x-message': reference(body.schema, components) }),
    responses: {
      [status]: {
        description: definition.isSocket === true ? 'a WebSocket with these messages' : 'done',
        ...headers,
        content,
      },
      ...accepted,
      ...(otherAnswer && {
        [otherAnswer.status]: {
          description: otherAnswer.meaning,
          content: { [type]: { schema: reference(otherAnswer.shape.schema, components) } },
        },
      }),
      '4XX': { description: 'client error', ...headers, content: problem },
      '5XX': { description: 'the cluster is temporarily unavailable', content: problem },
    },
  };
}

function parameters(params: Params): Json[] {
  return Object.entries(params).map(([name, param]) =>
    'isMap' in param
      ? { name, in: 'query', description: param.meaning, style: 'deepObject', explode: true, schema: TEXTS }
      : {
          name,
          in: 'query',
          description: param.meaning,
          ...(param.isDeprecated && { deprecated: true }),
          schema: json(param.schema ?? { type: 'string' }),
        },
  );
}

export function fieldDescription({ meaning, role }: Params[string]): string {
  return role === undefined ? meaning : `${meaning}; needs the role ${role}`;
}

const TEXTS = { type: 'object', additionalProperties: { type: 'string' } };

function schemaOfField(param: Params[string]): object {
  if ('schema' in param && param.schema !== undefined) return json(param.schema);
  return 'isMap' in param ? TEXTS : { type: 'string' };
}

function fieldsSchema(fields: Params): Json {
  const properties = Object.entries(fields).map(([name, param]) => [
    name,
    { ...schemaOfField(param), description: fieldDescription(param) },
  ]);
  return { type: 'object', properties: Object.fromEntries(properties) };
}

/** Moves each titled schema into `components` and replaces it with a `$ref`. */
function reference({ title, ...schema }: Schema, components: Map<string, Json>): Json {
  const inside = (one: Schema): Json => reference(one, components);
  const whole: Json = {
    ...json(schema),
    ...(schema.items === undefined ? {} : { items: inside(schema.items) }),
    ...(schema.anyOf === undefined ? {} : { anyOf: schema.anyOf.map(inside) }),
    ...(schema.allOf === undefined ? {} : { allOf: schema.allOf.map(inside) }),
    ...(schema.additionalProperties === undefined ? {} : { additionalProperties: inside(schema.additionalProperties) }),
    ...(schema.properties === undefined
      ? {}
      : { properties: Object.fromEntries(Object.entries(schema.properties).map(([key, one]) => [key, inside(one)])) }),
  };
  if (title === undefined) return whole;
  const { description, ...component } = whole;
  components.set(title, component);
  return { $ref: `#/components/schemas/${title}`, ...(description === undefined ? {} : { description }) };
}

function json(schema: Schema): Json {
  return schema as Json;
}

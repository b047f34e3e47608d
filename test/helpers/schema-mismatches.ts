/** Checks a response against its operation's schema: no unknown, missing or mistyped fields. */
import type { Schema } from '../../src/base/json/shape.ts';

/** An operation's routes and response schemas, as plain JSON. */
export interface ResponseSchema {
  readonly name: string;
  readonly http: readonly string[];
  /** Null for a stream, which is not checked. */
  readonly schema: Schema | null;
  readonly other?: { readonly status: number; readonly schema: Schema };
}

const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z$/;
const MISMATCHES_MAX = 5;

/** Returns one line per mismatch. Stricter than a client, which tolerates unknown fields. */
export function schemaMismatches(schema: Schema, value: unknown, path = ''): readonly string[] {
  const mismatch = (description: string): readonly string[] => [
    `${path || 'the response'} ${description}: ${preview(value)}`,
  ];
  if (schema.anyOf !== undefined) {
    const results = schema.anyOf.map((variant) => schemaMismatches(variant, value, path));
    return results.some((mismatches) => mismatches.length === 0)
      ? []
      : (results.toSorted((a, b) => a.length - b.length)[0] ?? []);
  }
  if (schema.allOf !== undefined) {
    const properties = Object.assign({}, ...schema.allOf.map((variant) => variant.properties)) as Schema['properties'];
    const required = schema.allOf.flatMap((variant) => variant.required ?? []);
    return schemaMismatches({ type: 'object', ...(properties && { properties }), required }, value, path);
  }
  if (schema.enum !== undefined && !schema.enum.includes(value as string)) return mismatch('is not an allowed value');
  switch (schema.type) {
    case undefined:
      return [];
    case 'null':
      return value === null ? [] : mismatch('is not null');
    case 'integer':
      return typeof value === 'bigint' || Number.isInteger(value) ? [] : mismatch('is not an integer');
    case 'number':
    case 'boolean':
    case 'string':
      if (typeof value !== schema.type) return mismatch(`is not a ${schema.type}`);
      return schema.format === 'date-time' && !TIME.test(String(value)) ? mismatch('is not a timestamp') : [];
    case 'array':
      if (!Array.isArray(value)) return mismatch('is not an array');
      return value
        .flatMap((item, index) => schemaMismatches(schema.items ?? {}, item, `${path}[${index}]`))
        .slice(0, MISMATCHES_MAX);
    default:
      return objectMismatches(schema, value, path);
  }
}

function objectMismatches({ properties, required = [], additionalProperties }: Schema, value: unknown, path: string) {
  if (value === null || typeof value !== 'object' || Array.isArray(value))
    return [`${path || 'the response'} is not an object: ${preview(value)}`];
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  const names = new Set(fields.map(([name]) => name));
  const missing = required.filter((name) => !names.has(name)).map((name) => `${path}.${name} is missing`);
  const fieldMismatches = fields.flatMap(([name, field]) => {
    const schema =
      properties !== undefined && Object.hasOwn(properties, name) ? properties[name] : additionalProperties;
    return schema === undefined ? [`${path}.${name} is not known`] : schemaMismatches(schema, field, `${path}.${name}`);
  });
  return [...missing, ...fieldMismatches].slice(0, MISMATCHES_MAX);
}

function preview(value: unknown): string {
  const text = typeof value === 'bigint' ? String(value) : (JSON.stringify(value) ?? 'nothing');
  return text.slice(0, 100);
}

/** Checks a successful HTTP response. Returns [] if the URL is not an operation. */
export function routeMismatches(
  operations: readonly ResponseSchema[],
  method: string,
  url: string,
  text: string,
  status?: number,
): readonly string[] {
  const path = url.replace(/\?.*$/s, '').replace(/\/$/, '');
  const parts = path.split('/').length;
  // As in the router, a fixed path takes precedence over one with a parameter.
  const operation =
    operations.find(({ http }) => http.includes(`${method} ${path}`)) ??
    operations.find(({ http }) =>
      http.some((route) => {
        const [routeMethod, template = ''] = route.split(' ');
        const pattern = template.replace(/:\w+/g, '[^/]+');
        return routeMethod === method && template.split('/').length === parts && new RegExp(`^${pattern}$`).test(path);
      }),
    );
  if (operation === undefined || operation.schema === null) return [];
  const { other } = operation;
  const schema = other !== undefined && other.status === status ? other.schema : operation.schema;
  return schemaMismatches(schema, JSON.parse(text)).map((mismatch) => `${operation.name}: ${mismatch}`);
}

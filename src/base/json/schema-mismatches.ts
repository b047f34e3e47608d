/** Checks a value against a schema: no unknown, missing or mistyped fields. */
import type { Schema } from './shape.ts';

const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z$/;
const MISMATCHES_MAX = 5;

/** Returns one line per mismatch. Stricter than a client, which tolerates unknown fields. */
export function schemaMismatches(schema: Schema, value: unknown, path = ''): readonly string[] {
  const mismatch = (description: string): readonly string[] => [
    `${path || 'the value'} ${description}: ${preview(value)}`,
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

function objectMismatches(
  { properties, required = [], additionalProperties }: Schema,
  value: unknown,
  path: string,
): readonly string[] {
  if (value === null || typeof value !== 'object' || Array.isArray(value))
    return [`${path || 'the value'} is not an object: ${preview(value)}`];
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

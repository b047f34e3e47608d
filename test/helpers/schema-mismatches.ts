/** Checks a response against its operation's schema: no unknown, missing or mistyped fields. */
import { schemaMismatches } from '../../src/base/json/schema-mismatches.ts';
import type { Schema } from '../../src/base/json/shape.ts';

/** An operation's routes and response schemas, as plain JSON. */
export interface ResponseSchema {
  readonly name: string;
  readonly http: readonly string[];
  /** Null for a stream, which is not checked. */
  readonly schema: Schema | null;
  readonly other?: { readonly status: number; readonly schema: Schema };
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

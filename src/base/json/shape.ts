/**
 * A small schema builder. One definition of a JSON shape yields its TypeScript type, its JSON Schema (2020-12, as in
 * OpenAPI 3.1) and its table in the manual.
 */
export interface Schema {
  /** The name by which documents refer to a shared shape. */
  readonly title?: string;
  readonly description?: string;
  readonly deprecated?: true;
  readonly type?: string;
  readonly format?: string;
  readonly enum?: readonly string[];
  readonly const?: string;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: Schema;
  readonly anyOf?: readonly Schema[];
  readonly allOf?: readonly Schema[];
}

declare const VALUE: unique symbol;

export interface Shape<Value = unknown> {
  readonly schema: Schema;
  readonly isOptional?: true;
  readonly [VALUE]?: Value;
}

export type ValueOf<One> = One extends Shape<infer Value> ? Value : never;

export const text = (description?: string): Shape<string> => shape({ type: 'string' }, description);
export const integer = (description?: string): Shape<number> => shape({ type: 'integer' }, description);
export const decimal = (description?: string): Shape<number> => shape({ type: 'number' }, description);
export const bool = (description?: string): Shape<boolean> => shape({ type: 'boolean' }, description);
/** RFC 3339 in UTC. */
export const time = (description?: string): Shape<string> =>
  shape({ type: 'string', format: 'date-time' }, description);
export const anything = (description?: string): Shape<unknown> => shape({}, description);

export function word<const Word extends string>(words: readonly Word[], description?: string): Shape<Word> {
  return shape({ type: 'string', enum: words }, description);
}

export function listOf<Value>({ schema }: Shape<Value>, description?: string): Shape<readonly Value[]> {
  return shape({ type: 'array', items: schema }, description);
}

export function mapOf<Value>({ schema }: Shape<Value>, description?: string): Shape<Readonly<Record<string, Value>>> {
  return shape({ type: 'object', additionalProperties: schema }, description);
}

export function orNull<Value>({ schema }: Shape<Value>, description?: string): Shape<Value | null> {
  const { description: own, ...rest } = schema;
  return shape({ anyOf: [rest, { type: 'null' }] }, description ?? own);
}

export function optional<Value>({ schema }: Shape<Value>): Shape<Value> & { readonly isOptional: true } {
  return { schema, isOptional: true };
}

export function deprecated<Value>({ schema }: Shape<Value>): Shape<Value> {
  return { schema: { ...schema, deprecated: true } };
}

export function as<Value>({ schema }: Shape<Value>, description: string): Shape<Value> {
  return shape(schema, description);
}

type Fields = Readonly<Record<string, Shape>>;
type OptionalKeys<Parts> = {
  [Key in keyof Parts]: Parts[Key] extends { readonly isOptional: true } ? Key : never;
}[keyof Parts];
type Flat<Value> = { readonly [Key in keyof Value]: Value[Key] };
type ObjectOf<Parts> = Flat<
  { readonly [Key in Exclude<keyof Parts, OptionalKeys<Parts>>]: ValueOf<Parts[Key]> } & {
    readonly [Key in OptionalKeys<Parts>]?: ValueOf<Parts[Key]>;
  }
>;

/** Give a `title` to shapes that are shared. The schema allows extra fields, since later versions may add some. */
export function object<Parts extends Fields>(parts: Parts, title?: string): Shape<ObjectOf<Parts>> {
  const entries = Object.entries(parts);
  return {
    schema: {
      ...(title === undefined ? {} : { title }),
      type: 'object',
      properties: Object.fromEntries(entries.map(([name, part]) => [name, part.schema])),
      required: entries.filter(([, part]) => part.isOptional !== true).map(([name]) => name),
    },
  };
}

export function extend<Value, Parts extends Fields>(
  { schema }: Shape<Value>,
  parts: Parts,
): Shape<Value & ObjectOf<Parts>> {
  return { schema: { allOf: [schema, object(parts).schema] } };
}

export function oneOf<Shapes extends readonly Shape[]>(...shapes: Shapes): Shape<ValueOf<Shapes[number]>> {
  return { schema: { anyOf: shapes.map(({ schema }) => schema) } };
}

export function between(type: 'integer' | 'number', minimum: number, maximum: number): Shape<number> {
  return { schema: { type, minimum, maximum } };
}

function shape<Value>(schema: Schema, description: string | undefined): Shape<Value> {
  return { schema: description === undefined ? schema : { ...schema, description } };
}

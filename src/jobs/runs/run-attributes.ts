/**
 * A run attribute is a short string that a run is enqueued with and keeps in its `options`. Its name is one lower-case
 * word, and is the same in requests, rows, orders, views, filters, flags, notifications and a handler's context. All of
 * these are derived from `RUN_ATTRIBUTES`.
 */

export interface RunAttribute {
  /** The syntax of its values, as for any enqueue option. */
  readonly kind: { readonly type: 'name' };
  /** Describes the enqueue option, in the manual and in `--help`. */
  readonly meaning: string;
  /** Completes "an exact …" and "filter by …". */
  readonly noun: string;
  /** The environment variable that a job's process finds it in. */
  readonly variable: string;
}

/** Add new attributes at the end: their positions are part of orders and exports. */
export const RUN_ATTRIBUTES = {
  type: {
    kind: { type: 'name' },
    meaning: 'the type of work, such as `thumbnail`. A worker that declares types gets only runs of those types',
    noun: 'run type',
    variable: 'CARILLON_RUN_TYPE',
  },
} as const satisfies Readonly<Record<string, RunAttribute>>;

export type AttributeName = keyof typeof RUN_ATTRIBUTES;
export type RunAttributes = { readonly [Name in AttributeName]?: string };
/** Anything that has attributes, or wants them: a run's options, a task, a view or a selector. */
export type WithAttributes = { readonly [Name in AttributeName]?: string | undefined };

export const ATTRIBUTE_NAMES = Object.keys(RUN_ATTRIBUTES) as readonly AttributeName[];
/** For the lists in which `type` has a place or a role of its own. */
export const LATER_ATTRIBUTES = ATTRIBUTE_NAMES.filter(
  (name): name is Exclude<AttributeName, 'type'> => name !== 'type',
);

/** Builds one field for each attribute, such as the parameters of a selector or the fields of a schema. */
export function mapAttributes<Value>(
  build: (attribute: RunAttribute, name: AttributeName) => Value,
): Readonly<Record<AttributeName, Value>> {
  const entries = ATTRIBUTE_NAMES.map((name) => [name, build(RUN_ATTRIBUTES[name], name)]);
  return Object.fromEntries(entries) as Record<AttributeName, Value>;
}

/** An empty one counts as absent. Returns undefined if there are none, so that most runs allocate nothing. */
export function attributesOf(source: WithAttributes | undefined): RunAttributes | undefined {
  if (source === undefined) return undefined;
  let attributes: { [Name in AttributeName]?: string } | undefined;
  for (const name of ATTRIBUTE_NAMES) {
    const value = source[name];
    if (!value) continue;
    attributes ??= {};
    attributes[name] = value;
  }
  return attributes;
}

/** Returns the source's attributes under other names, such as those of environment variables. */
export function renamedAttributes(
  source: WithAttributes | undefined,
  rename: (name: AttributeName) => string,
): Readonly<Record<string, string>> {
  const renamed: Record<string, string> = {};
  for (const name of ATTRIBUTE_NAMES) if (source?.[name]) renamed[rename(name)] = source[name];
  return renamed;
}

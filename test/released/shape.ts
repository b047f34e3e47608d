/** Compares responses with recorded values, to which a later build may add fields. */

type Fields = Readonly<Record<string, unknown>>;

/** Returns one line per mismatch. Compares the given fields of objects, and all list items in order. */
export function valueMismatches(value: unknown, expected: unknown, path: string): readonly string[] {
  if (expected instanceof RegExp)
    return expected.test(String(value)) ? [] : [`${path} must match ${String(expected)}, but is ${show(value)}`];
  if (Array.isArray(expected)) {
    const count = Array.isArray(value) ? value.length : 0;
    if (count !== expected.length) return [`${path} must have ${expected.length} items, but is ${show(value)}`];
    return expected.flatMap((item, index) => valueMismatches((value as unknown[])[index], item, `${path}[${index}]`));
  }
  if (isObject(expected)) {
    if (!isObject(value)) return [`${path} must be an object, but is ${show(value)}`];
    return Object.entries(expected).flatMap(([field, inner]) =>
      valueMismatches(value[field], inner, `${path}.${field}`),
    );
  }
  return value === expected ? [] : [`${path} must be ${show(expected)}, but is ${show(value)}`];
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function show(value: unknown): string {
  return value === undefined ? 'missing' : JSON.stringify(value).slice(0, 300);
}

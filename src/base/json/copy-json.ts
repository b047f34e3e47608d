/** Copies a value as a round trip through JSON would, but without reading its strings. */

/**
 * Returns a deep copy that is equal to `JSON.parse(JSON.stringify(root))`. Returns undefined if `root`
 * has more than `valuesMax` values, or anything but plain data.
 */
export function copyJson(root: object, valuesMax: number): unknown {
  let valuesLeft = valuesMax;
  const decline = (): undefined => {
    valuesLeft = -1;
  };
  const copy = (value: unknown): unknown => {
    if (--valuesLeft < 0) return undefined;
    if (value === null || value === undefined) return null;
    if (typeof value === 'string' || typeof value === 'boolean') return value;
    // JSON has no negative zero.
    if (typeof value === 'number') return Number.isFinite(value) ? value || 0 : null;
    if (Array.isArray(value)) return value.length > valuesLeft ? decline() : [...value].map(copy);
    if (Object.getPrototypeOf(value) !== Object.prototype || Object.hasOwn(value, '__proto__')) return decline();
    const fields: Record<string, unknown> = {};
    for (const [name, field] of Object.entries(value)) if (field !== undefined) fields[name] = copy(field);
    return fields;
  };
  const result = copy(root);
  return valuesLeft < 0 ? undefined : result;
}

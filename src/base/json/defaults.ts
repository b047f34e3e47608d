/**
 * Omits fields that have their default value, which makes a typical record a third of the size and twice as fast to
 * write and read. The field order is always that of `defaults`.
 */
export function withoutDefaults<Full extends object>(full: Full, defaults: Full): Partial<Full> {
  const short: Partial<Full> = {};
  for (const key of Object.keys(defaults) as (keyof Full)[]) {
    const value = full[key];
    if (value !== defaults[key]) short[key] = value;
  }
  return short;
}

export function withDefaults<Full extends object>(short: Partial<Full>, defaults: Full): Full {
  return { ...defaults, ...short };
}

/** Memoises a pure function for its most recent argument, which suits steps that use the same ID many times in a row. */
export function cacheLast<Value, Key extends string | number = string>(
  compute: (key: Key) => Value,
): (key: Key) => Value {
  let lastKey: Key | undefined;
  let value: Value;
  return (key) => {
    if (key !== lastKey) value = compute(key);
    // Also after a hit, because identical strings compare faster than equal ones.
    lastKey = key;
    return value;
  };
}

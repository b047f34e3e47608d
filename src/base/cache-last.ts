/** Memoises a pure function for its most recent argument, which suits steps that use the same ID many times in a row. */
export function cacheLast<Value>(compute: (text: string) => Value): (text: string) => Value {
  let last: { readonly text: string; readonly value: Value } | undefined;
  return (text) => {
    if (last?.text !== text) last = { text, value: compute(text) };
    return last.value;
  };
}

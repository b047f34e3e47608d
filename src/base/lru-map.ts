/** Uses a map as an LRU cache: moves the key to the end, and evicts the oldest entry beyond `countMax`. */
export function lruSet<Key, Value>(map: Map<Key, Value>, key: Key, value: Value, countMax: number): void {
  map.delete(key);
  map.set(key, value);
  if (map.size > countMax) map.delete(map.keys().next().value as Key);
}

/** Like `JSON.parse`, but returns undefined for a text that is not JSON. `Value` is not checked. */
export function tryParseJson<Value = unknown>(text: string): Value | undefined {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

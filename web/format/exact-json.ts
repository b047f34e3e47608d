/** Parses JSON losslessly, so that numbers such as 12345678901234567890 and 1.0 are saved unchanged. */

interface ExactJson {
  parse(
    text: string,
    revive: (key: string, value: unknown, context?: { readonly source?: string }) => unknown,
  ): unknown;
  /** Missing in browsers older than 2025, which fall back to ordinary numbers. */
  rawJSON?(text: string): unknown;
  isRawJSON?(value: unknown): boolean;
}

const json = JSON as unknown as ExactJson;

export function parseExactly(text: string): unknown {
  return json.parse(text, (_key, value, { source } = {}) => {
    const isExact = typeof value !== 'number' || source === undefined || source === String(value);
    return isExact || json.rawJSON === undefined ? value : json.rawJSON(source);
  });
}

/** Returns the text of a number that `parseExactly` has preserved, and undefined for any other value. */
export function rawTextOf(value: unknown): string | undefined {
  return json.isRawJSON?.(value) ? JSON.stringify(value) : undefined;
}

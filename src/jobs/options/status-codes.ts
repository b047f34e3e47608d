/** The `expectCode` option of HTTP jobs: status codes such as `204`, and classes such as `2xx`. */

export const DEFAULT_STATUS_CLASS = '2xx';

/** Returns distinct entries in lower case. Dkron searches the text for `200,`, so some lists have a trailing comma. */
export function parseStatusCodes(text: string): readonly string[] | undefined {
  const codes = text.toLowerCase().match(/[^\s,;]+/g) ?? [];
  const isValid = codes.length > 0 && codes.every((code) => /^[1-5](?:[0-9]{2}|xx)$/.test(code));
  return isValid ? [...new Set(codes)] : undefined;
}

export function includesStatus(codes: readonly string[], status: number): boolean {
  return codes.includes(String(status)) || codes.includes(`${Math.floor(status / 100)}xx`);
}

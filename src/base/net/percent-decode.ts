/** Decodes escapes such as `%40`. Invalid escapes are kept, so that a password with a `%` usually needs no encoding. */
export function percentDecoded(text: string): string {
  return text.replace(/(?:%[\da-f]{2})+/gi, (codes) => {
    try {
      return decodeURIComponent(codes);
    } catch {
      return codes;
    }
  });
}

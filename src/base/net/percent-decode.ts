/** Decodes escapes such as `%40`. Invalid escapes are kept, so that a password with a `%` usually needs no encoding. */
export function percentDecoded(text: string): string {
  return text.replace(/(?:%[\da-f]{2})+/gi, decodedOrLiteral);
}

/** Decodes all escapes, or none if one is invalid: the text then contains a literal percent sign. */
export function decodedOrLiteral(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** Splits plain text at its HTTP and HTTPS URLs, which are the parts with an odd index. */
export function splitLinks(text: string): readonly string[] {
  return text.split(LINK);
}

/** Parentheses belong to a URL only in pairs, and the punctuation of a sentence does not end one. */
const LINK = /\b(https?:\/\/(?:[^\s<>"`()]|\([^\s<>"`()]*\))+(?<![.,;:!?'\]]))/;

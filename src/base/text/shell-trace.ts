/**
 * The forms in which `set -x` prints a value, without the enclosing quotes, since it may be part of a longer word.
 * Dash prints values unchanged. Bash and zsh escape bytes in the C locale, and characters in a UTF-8 locale.
 */
export function shellTraceForms(value: string): readonly Buffer[] {
  // The quoting of an apostrophe at either end depends on its neighbours.
  const inner = /[^'](?:.*[^'])?/s.exec(value)?.[0] ?? '';
  const texts = [
    // In single quotes: bash, zsh, BusyBox.
    ...[value, inner].flatMap((text) => [
      text.replaceAll("'", "'\\''"),
      text.replace(/'+/g, (run) => `'${"\\'".repeat(run.length)}'`),
      text.replace(/'+/g, `'"$&"'`),
    ]),
    // In `$'…'`.
    ...[ESCAPED_IN_C, ESCAPED_IN_UTF8].map((escaped) => value.replace(escaped, bashEscape)),
    bytesOf(value).replace(ESCAPED_IN_C, zshEscape),
    value.replace(ESCAPED_IN_UTF8, zshEscape),
    ...splitForms(value),
    // As the pattern of `[[ … == "$value" ]]`: bash, zsh.
    value.replace(/./gsu, '\\$&'),
    value.replace(/^=|[\\<>(|)^#~[\]*?$ ]/g, '\\$&').replace(/[\t\n\r]/g, (sign) => `$'${bashEscape(sign)}'`),
  ];
  // Not valid UTF-8: that pattern in bash's C locale, and a loop variable in zsh's internal encoding.
  const raw = [
    bytesOf(value).replace(/./gs, '\\$&'),
    bytesOf(value).replace(/[\x83-\xa2]/g, (byte) => `\x83${String.fromCharCode(byte.charCodeAt(0) ^ 0x20)}`),
  ];
  return [...[...new Set(texts)].map((text) => Buffer.from(text)), ...raw.map((text) => Buffer.from(text, 'latin1'))];
}

/** An unquoted `$value` is split into words, and each is quoted only if necessary. Zsh does not split. */
function splitForms(value: string): readonly string[] {
  const words = value.match(/[^ \t\n]+/g) ?? [];
  if (words.length < 2) return [];
  const inBash = (word: string, escaped: RegExp): string => {
    if (/['"\\|&;()<>!{}*[?\]^$`]|^[#~]|[=:]~/.test(word)) return `'${word.replaceAll("'", "'\\''")}'`;
    return word.search(escaped) < 0 ? word : `$'${word.replace(escaped, bashEscape)}'`;
  };
  const inBusyBox = (word: string): string => (/[^\w+,./:@-]/.test(word) ? `'${word.replace(/'+/g, `'"$&"'`)}'` : word);
  return [
    words,
    words.map(inBusyBox),
    ...[ESCAPED_IN_C, ESCAPED_IN_UTF8].map((escaped) => words.map((word) => inBash(word, escaped))),
  ].map((quoted) => quoted.join(' '));
}

const ESCAPED_IN_C = /['\\]|[^ -~]/gu;
const ESCAPED_IN_UTF8 = /['\\\p{Cc}\p{Cn}\p{Zl}\p{Zp}]/gu;

const ZSH_ESCAPES: Readonly<Record<string, string>> = { "'": "\\'", '\\': '\\\\', '\t': '\\t', '\n': '\\n' };
const BASH_ESCAPES: Readonly<Record<string, string>> = {
  ...ZSH_ESCAPES,
  ...{ '\x07': '\\a', '\b': '\\b', '\v': '\\v', '\f': '\\f', '\r': '\\r', '\x1b': '\\E' },
};

/** Returns one character for each byte of the UTF-8 encoding. */
function bytesOf(text: string): string {
  return Buffer.from(text).toString('latin1');
}

function bashEscape(character: string): string {
  const octal = (byte: number): string => `\\${byte.toString(8).padStart(3, '0')}`;
  return BASH_ESCAPES[character] ?? Array.from(Buffer.from(character), octal).join('');
}

function zshEscape(character: string): string {
  const code = character.codePointAt(0) ?? 0;
  if (code > 0xffff) return `\\U${code.toString(16).padStart(8, '0')}`;
  if (code > 0xff) return `\\u${code.toString(16).padStart(4, '0')}`;
  if (code < 0x80) return ZSH_ESCAPES[character] ?? `\\C-${String.fromCharCode(code ^ 0x40)}`;
  return `\\M-${String.fromCharCode(code - 0x80).replace(/[^ -~]/, zshEscape)}`;
}

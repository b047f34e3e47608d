/** Strips control characters from job output and other text before it is shown in a notification. */

/** ANSI escape sequences, such as colours. A newline or tab before a bracket does not start one. */
const ANSI_ESCAPE = /(?![\n\r\t])\p{Cc}\[[0-9;?]*[ -/]*[@-~]/gu;
const CONTROL = /(?![\n\t])\p{Cc}/gu;
/** Text that a progress bar has overwritten with a carriage return. */
const OVERWRITTEN = /^.*\r(?!$)/gm;

export function oneLine(text: string): string {
  return text.replace(/[\p{Cc}\p{Zl}\p{Zp}]+/gu, ' ').trim();
}

export function lastLines(output: string, count: number): string {
  const plain = output.replaceAll('\r\n', '\n').replace(ANSI_ESCAPE, '').replace(OVERWRITTEN, '').replace(CONTROL, '');
  return plain.trimEnd().split('\n').slice(-count).join('\n');
}

export function plainLines(text: string): string {
  return text.replace(ANSI_ESCAPE, '').replace(CONTROL, '').trim();
}

/** Escapes markup and defuses mentions such as `@all`. */
export function asSlackText(text: string): string {
  return escapeMarkup(text).replace(/@(?=all|channel|here|everyone)/gi, '@\u200b');
}

export function escapeMarkup(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
}

/** Never splits a surrogate pair. */
export function truncate(text: string, charactersMax: number): string {
  return text.length <= charactersMax ? text : `${text.slice(0, charactersMax - 1).replace(/\p{Cs}$/u, '')}…`;
}

export const DUPLICATE_NOTE = 'this notification may be a duplicate';

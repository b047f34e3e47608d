/** Compares the output that the manual shows with what a command printed. */

const UNIT = '(?:ms|s|min|m|h|d|(?:second|minute|hour|day|week|month|year)s?)';
const DATE = String.raw`(?:(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun)[a-z]*,? )?\d{4}-\d\d-\d\d`;
const CLOCK = String.raw`\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z| ?[+-]\d\d:\d\d)?(?: CES?T)?`;

/** What differs from one run to the next, and the placeholder that replaces it on both sides. */
const VARIABLE_TEXT: readonly (readonly [RegExp, string])[] = [
  [new RegExp(`${DATE}(?:[T ]${CLOCK})?`, 'g'), '<time>'],
  [/\b\d\d:\d\d:\d\d(?:\.\d+)?Z?/g, '<time>'],
  [/\b[0-9a-f]{8}[0-9a-f-]*\b/g, '<id>'],
  [/\b\d+(?:-[0-9a-z]+){2,}\b/g, '<id>'],
  [/\b(127\.0\.0\.1|localhost):\d+/g, '$1:<port>'],
  [/(?<![\d.])\d+\.\d+\.\d+(?!\.?\d)/g, '<version>'],
  [/\b\d[\d.,]* ?(?:bytes|[kKMG]i?B|B)\b/g, '<size>'],
  [new RegExp(String.raw`\b\d[\d.,]* ?${UNIT}(?: ?\d[\d.]* ?${UNIT})*\b`, 'g'), '<duration>'],
  [/(?:\bnow|\bin <duration>|<duration> ago) \(<time>\)/g, '<time>'],
  [/[\w.-]+@[\w.-]+ \(127\.0\.0\.1\)/g, '<caller>'],
];

/** A line `…` matches any number of lines, and `…` within a line any text. `varies` must have the flag `g`. */
export function matchesShownOutput(shown: string, printed: string, varies?: RegExp): boolean {
  const pattern = normalisedLines(shown, varies)
    .map((line) => (line === '…' ? '(?:.*\n)*' : `${line.split(/ ?… ?/).map(escaped).join('.*')}\n`))
    .join('');
  return new RegExp(`^${pattern}$`).test([...normalisedLines(printed, varies), ''].join('\n'));
}

function normalisedLines(text: string, varies: RegExp | undefined): string[] {
  return (varies === undefined ? text : text.replaceAll(varies, ''))
    .split('\n')
    .map((line) => line.replaceAll(/\s+/g, ' ').trim())
    .map((line) => VARIABLE_TEXT.reduce((rest, [pattern, placeholder]) => rest.replaceAll(pattern, placeholder), line))
    .filter((line) => line !== '');
}

function escaped(text: string): string {
  return text.replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&');
}

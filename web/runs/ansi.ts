/** Parses ANSI escape sequences. Colours and text styles are kept; other sequences are dropped. */

const [ESCAPE, BELL] = [String.fromCharCode(27), String.fromCharCode(7)];
const COLOUR_OR_MOVE = '\\[([0-9;:?<>=]*)[ -/]*([@-~])';
const TITLE_OR_LINK = `\\][^${BELL}${ESCAPE}]*(?:${BELL}|${ESCAPE}\\\\)?`;
const SEQUENCE = new RegExp(`${ESCAPE}(?:${COLOUR_OR_MOVE}|${TITLE_OR_LINK}|[()*+][0-9A-Za-z]|[0-Z\\\\^-z])`, 'g');
/** Control characters other than tab. */
const CONTROL = /[^\P{Cc}\t]/gu;

/** CSS class names, such as `bold` and `fg1`, and explicit colours. */
export interface TextStyle {
  readonly marks: ReadonlySet<string>;
  readonly color?: string | undefined;
  readonly background?: string | undefined;
}

export interface Segment {
  readonly text: string;
  readonly style: TextStyle;
}

export const PLAIN: TextStyle = { marks: new Set() };

export function plainText(line: string): string {
  return line.replace(SEQUENCE, '').replace(CONTROL, '');
}

/** Splits a line into styled segments, and returns the style that carries over to the next line. */
export function segmentsOf(
  line: string,
  start: TextStyle,
): { readonly pieces: readonly Segment[]; readonly end: TextStyle } {
  const pieces: Segment[] = [];
  let [style, from] = [start, 0];
  const add = (to: number) => {
    const text = line.slice(from, to).replace(CONTROL, '');
    if (text !== '') pieces.push({ text, style });
  };
  for (const match of line.matchAll(SEQUENCE)) {
    add(match.index);
    from = match.index + match[0].length;
    if (match[2] === 'm') style = applySgr(style, match[1] ?? '');
  }
  add(line.length);
  return { pieces, end: style };
}

const ON: Readonly<Record<number, string>> = { 1: 'bold', 2: 'dim', 3: 'italic', 4: 'under', 7: 'turned', 9: 'struck' };
const OFF: Readonly<Record<number, readonly string[]>> = {
  22: ['bold', 'dim'],
  23: ['italic'],
  24: ['under'],
  27: ['turned'],
  29: ['struck'],
};

function applySgr(before: TextStyle, codes: string): TextStyle {
  const numbers = codes.split(/[;:]/).map(Number);
  const marks = new Set(before.marks);
  let { color, background } = before;
  const unset = (kind: string) => {
    for (const mark of marks) if (mark.startsWith(kind)) marks.delete(mark);
  };
  for (let at = 0; at < numbers.length; at += 1) {
    const code = numbers[at] ?? 0;
    const [isBackground, base] = [code % 60 >= 40 && code >= 40, code >= 90 ? 8 : 0];
    if (code === 0) {
      marks.clear();
      [color, background] = [undefined, undefined];
    } else if (ON[code] !== undefined) marks.add(ON[code]);
    else if (OFF[code] !== undefined) for (const mark of OFF[code]) marks.delete(mark);
    else if ((code >= 30 && code <= 49) || (code >= 90 && code <= 107)) {
      unset(isBackground ? 'bg' : 'fg');
      if (isBackground) background = undefined;
      else color = undefined;
      if (code === 38 || code === 48) {
        const isTrue = numbers[at + 1] === 2;
        const named = isTrue ? rgb(numbers.slice(at + 2, at + 5)) : paletteColor(numbers[at + 2] ?? 0);
        if (isBackground) background = named;
        else color = named;
        at += isTrue ? 4 : 2;
      } else if (code % 10 < 8) marks.add(`${isBackground ? 'bg' : 'fg'}${(code % 10) + base}`);
    }
  }
  return { marks, color, background };
}

function rgb([red = 0, green = 0, blue = 0]: readonly number[]): string {
  return `rgb(${red} ${green} ${blue})`;
}

/** The 256-colour palette: 16 terminal colours, a 6 × 6 × 6 cube and 24 greys. */
function paletteColor(number: number): string {
  if (number < 16) return `var(--term${number})`;
  if (number >= 232) return rgb(Array(3).fill(8 + 10 * (number - 232)));
  const level = (part: number) => (part === 0 ? 0 : 55 + 40 * part);
  const at = number - 16;
  return rgb([level(Math.floor(at / 36)), level(Math.floor(at / 6) % 6), level(at % 6)]);
}

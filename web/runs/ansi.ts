/** Turns output with ANSI escape sequences into styled text. Colours and text styles are kept; other sequences are dropped. */
import Anser from 'anser';
import type { CSSProperties } from 'react';

const [ESCAPE, BELL] = [String.fromCharCode(27), String.fromCharCode(7)];
const COLOUR_OR_MOVE = '\\[([0-9;:?<>=]*)[ -/]*([@-~])';
const TITLE_OR_LINK = `\\][^${BELL}${ESCAPE}]*(?:${BELL}|${ESCAPE}\\\\)?`;
const SEQUENCE = `${ESCAPE}(?:${COLOUR_OR_MOVE}|${TITLE_OR_LINK}|[()*+][0-9A-Za-z]|[0-Z\\\\^-z])`;
/** A sequence, or any other control character but tab. Anser would show titles, links and the like as text. */
const INVISIBLE = new RegExp(`${SEQUENCE}|[^\\P{Cc}\\t]`, 'gu');

/** A parser's state after some lines. */
export interface TextStyle {
  readonly decorations: readonly string[];
}

export interface Segment {
  readonly text: string;
  readonly className: string;
  readonly style: CSSProperties;
}

export const PLAIN: TextStyle = { decorations: [] };

export function plainText(line: string): string {
  return line.replace(INVISIBLE, '');
}

/** Splits a line into styled segments, and returns the style that carries over to the next line. */
export function segmentsOf(
  line: string,
  start: TextStyle,
): { readonly segments: readonly Segment[]; readonly end: TextStyle } {
  const parser = Object.assign(new Anser(), start, { decorations: [...start.decorations] });
  const styled = line.replace(INVISIBLE, (_, codes: string, command: string | undefined) =>
    command === 'm' ? `${ESCAPE}[${codes.replaceAll(':', ';')}m` : '',
  );
  // Anser styles only text that follows a sequence, so begin with one that changes no style.
  return { segments: parser.ansiToJson(`${ESCAPE}[K${styled}`, { remove_empty: true }).map(segmentOf), end: parser };
}

/** The theme's replacements for Anser's 16 terminal colours. */
const THEME = new Map(
  Array.from({ length: 16 }, (_, at) => [Anser.ansiToJson(`${ESCAPE}[38;5;${at}m`)[1]?.fg, `var(--term${at})`]),
);

function segmentOf({ content, decorations, fg, bg }: Anser.AnserJsonEntry): Segment {
  const colorOf = (rgb: string): string => THEME.get(rgb) ?? `rgb(${rgb})`;
  return {
    text: content,
    className: decorations.join(' '),
    style: {
      ...(fg && { color: colorOf(fg) }),
      ...(bg && { background: `color-mix(in srgb, ${colorOf(bg)} 35%, transparent)` }),
    },
  };
}

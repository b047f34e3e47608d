/** One line of output, with its ANSI colours. */
import type { CSSProperties } from 'react';
import { segmentsOf, type TextStyle } from './ansi.ts';
import type { OutputLine } from './output-buffer.ts';

const ERROR_PATTERN = /\b(error|errors|fatal|failed|failure|exception|panic|timed out|denied|exit status [1-9])/i;
/** Longer lines are truncated to keep the page responsive. */
const SHOWN_MAX = 20_000;

interface LogLineProps {
  readonly line: OutputLine;
  readonly hasFailed: boolean;
  readonly isLinked: boolean;
  readonly onLink: (number: number) => void;
}

export function LogLine({ line, hasFailed, isLinked, onLink }: LogLineProps) {
  const { number, raw, text, look, missingBytes } = line;
  if (missingBytes !== undefined)
    return (
      <span className="gap">
        {missingBytes.toLocaleString('en')} bytes omitted. The job’s keep_output sets how much output is retained.
      </span>
    );
  const more = raw.length - SHOWN_MAX;
  return (
    <span className={`log-text${hasFailed && ERROR_PATTERN.test(text) ? ' wrong' : ''}${isLinked ? ' linked' : ''}`}>
      <button type="button" tabIndex={-1} title="Link to this line" onClick={() => onLink(number)}>
        {number}
      </button>
      <span>
        {segmentsOf(raw.slice(0, SHOWN_MAX), look).pieces.map((piece, at) => (
          // biome-ignore lint/suspicious/noArrayIndexKey: segments have no ID and no state.
          <StyledSegment key={at} {...piece} />
        ))}
        {more > 0 && <i> … {more.toLocaleString('en')} more characters in the download</i>}
      </span>
    </span>
  );
}

function StyledSegment({ text, look }: { readonly text: string; readonly look: TextStyle }) {
  const { marks, color, background } = look;
  if (marks.size === 0 && color === undefined && background === undefined) return text;
  const style: CSSProperties = { ...(color && { color }), ...(background && { background }) };
  return (
    <span className={[...marks].join(' ')} style={style}>
      {text}
    </span>
  );
}

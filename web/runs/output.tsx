/** The output viewer. The list is virtualised, so that megabytes of output scroll smoothly. */
import { useVirtualizer } from '@tanstack/react-virtual';
import { useEffect, useMemo, useRef, useState } from 'react';
import { flushSync } from 'react-dom';
import type { Execution } from '../../src/api/runs/schemas.ts';
import { encodeSegment, fetchResponse, query } from '../api/client.ts';
import { saveResponse } from '../api/download.ts';
import { showToast } from '../components/toast.ts';
import { useUrlState } from '../components/url-state.ts';
import { count } from '../format/text.ts';
import { segmentsOf } from './ansi.ts';
import type { OutputLine, OutputSnapshot } from './output-buffer.ts';

const LINE_PX = 21;
/** Within this distance of the bottom, the view counts as scrolled to the end. */
const END_PX = 30;

interface OutputProps {
  readonly execution: Execution;
  /** Undefined while loading. */
  readonly printed: OutputSnapshot | undefined;
}

export function Output({ execution, printed }: OutputProps) {
  const [search, setSearch] = useState('');
  const [isWrapped, setIsWrapped] = useState(() => localStorage.getItem('wrap') !== 'no');
  const { lines = [], droppedCharacters = 0 } = printed ?? {};
  const shown = useMemo(() => {
    const wanted = search.toLowerCase();
    return wanted === '' ? lines : lines.filter(({ text }) => text.toLowerCase().includes(wanted));
  }, [lines, search]);
  const isOpen = execution.outcome === null;
  const hasFailed = !isOpen && execution.outcome !== 'succeeded';
  const [read, write] = useUrlState();
  const linked = Number(read('line'));
  // Start at the end for running and failed attempts, where errors usually are.
  const log = useLog({ count: shown.length, isWrapped, isAtEnd: (isOpen || hasFailed) && linked === 0 });
  const linkedAt = linked === 0 ? -1 : shown.findIndex(({ number }) => number === linked);
  const { scrollToIndex } = log.rows;
  useEffect(() => {
    if (linkedAt >= 0) scrollToIndex(linkedAt, { align: 'center' });
  }, [linkedAt, scrollToIndex]);

  /** The link includes the execution, because the run may have more attempts by the time it is opened. */
  const link = (line: number) => {
    write('execution', execution.id);
    write('line', String(line));
  };
  const wrap = () => {
    localStorage.setItem('wrap', isWrapped ? 'no' : 'yes');
    setIsWrapped(!isWrapped);
  };
  return (
    <section className="output" aria-label="Output">
      <div className="row">
        <h2>Output</h2>
        <input
          type="search"
          placeholder="Search"
          aria-label="Search the output"
          value={search}
          onChange={({ target }) => setSearch(target.value)}
        />
        <small>{lines.length === 0 ? '' : count(shown.length, 'line')}</small>
        {isOpen && (
          <button
            type="button"
            className="small"
            aria-pressed={log.follows}
            onClick={() => log.setFollows(!log.follows)}
          >
            Follow
          </button>
        )}
        <button type="button" className="small" aria-pressed={isWrapped} onClick={wrap}>
          Wrap
        </button>
        {lines.length > 0 && (
          <button type="button" className="small" onClick={() => void download(execution)}>
            Download
          </button>
        )}
      </div>
      <div
        className={isWrapped ? 'log wrapped' : 'log'}
        ref={log.box}
        onScroll={log.onScroll}
        // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be focusable.
        tabIndex={0}
        role="log"
        aria-live="off"
        aria-label="Output lines"
      >
        {droppedCharacters > 0 && (
          <p>
            The first {droppedCharacters.toLocaleString('en')} characters are not shown. Download the output to see
            them.
          </p>
        )}
        {lines.length === 0 && <p>{isOpen || printed === undefined ? 'No output yet.' : 'No output.'}</p>}
        {lines.length > 0 && shown.length === 0 && <p>No matching lines.</p>}
        <div style={{ height: log.rows.getTotalSize() }}>
          {log.rows.getVirtualItems().map(({ index, start }) => {
            const line = shown[index];
            return (
              line !== undefined && (
                <div
                  key={index}
                  data-index={index}
                  ref={isWrapped ? log.rows.measureElement : undefined}
                  className="log-line"
                  style={{ transform: `translateY(${start}px)` }}
                >
                  <LogLine line={line} hasFailed={hasFailed} isLinked={line.number === linked} onLink={link} />
                </div>
              )
            );
          })}
        </div>
      </div>
    </section>
  );
}

/** Virtualises the lines, and follows new output until the user scrolls up. */
function useLog(options: { readonly count: number; readonly isWrapped: boolean; readonly isAtEnd: boolean }) {
  const { count: lines, isWrapped, isAtEnd } = options;
  const [follows, setFollows] = useState(isAtEnd);
  const box = useRef<HTMLDivElement>(null);
  const topPx = useRef(0);
  const rows = useVirtualizer({
    count: lines,
    getScrollElement: () => box.current,
    estimateSize: () => LINE_PX,
    overscan: 20,
  });
  // biome-ignore lint/correctness/useExhaustiveDependencies: wrapping changes the row heights.
  useEffect(() => rows.measure(), [isWrapped, rows]);
  const height = rows.getTotalSize();
  // biome-ignore lint/correctness/useExhaustiveDependencies: scroll again whenever the height changes.
  useEffect(() => {
    // The user's scroll event arrives with the next frame, possibly after this render.
    if (!follows || box.current === null || hasScrolledUp(box.current, topPx.current)) return;
    box.current.scrollTop = box.current.scrollHeight;
    topPx.current = box.current.scrollTop;
  }, [follows, height]);
  const onScroll = () => {
    if (box.current === null) return;
    if (isScrolledToEnd(box.current)) setFollows(true);
    // Synchronously, so that no render in between scrolls back down.
    else if (hasScrolledUp(box.current, topPx.current)) flushSync(() => setFollows(false));
    topPx.current = box.current.scrollTop;
  };
  return { box, rows, follows, setFollows, onScroll };
}

function isScrolledToEnd({ scrollTop, scrollHeight, clientHeight }: Element): boolean {
  return scrollHeight - scrollTop - clientHeight < END_PX;
}

function hasScrolledUp(box: Element, previousTopPx: number): boolean {
  return box.scrollTop < previousTopPx && !isScrolledToEnd(box);
}

/** Downloads all stored output, which may be more than the page holds. */
async function download({ run, node_name: node }: Execution): Promise<void> {
  try {
    const response = await fetchResponse(`/v1/runs/${encodeSegment(run)}/logs${query({ node })}`, {});
    await saveResponse(response, `${run}-${node}.txt`);
  } catch {
    showToast('The download failed. Try again.');
  }
}

const ERROR_PATTERN = /\b(error|errors|fatal|failed|failure|exception|panic|timed out|denied|exit status [1-9])/i;
/** Longer lines are truncated to keep the page responsive. */
const SHOWN_MAX = 20_000;

interface LogLineProps {
  readonly line: OutputLine;
  readonly hasFailed: boolean;
  readonly isLinked: boolean;
  readonly onLink: (number: number) => void;
}

function LogLine({ line, hasFailed, isLinked, onLink }: LogLineProps) {
  const { number, raw, text, style, missingBytes } = line;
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
        {segmentsOf(raw.slice(0, SHOWN_MAX), style).segments.map(({ text: part, ...look }, at) => (
          // biome-ignore lint/suspicious/noArrayIndexKey: segments have no ID and no state.
          <span key={at} {...look}>
            {part}
          </span>
        ))}
        {more > 0 && <i> … {more.toLocaleString('en')} more characters in the download</i>}
      </span>
    </span>
  );
}

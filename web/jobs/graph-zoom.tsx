/** Zooming for a graph that is larger than its scrolling box. */
import { type KeyboardEvent, type ReactNode, type RefObject, useEffect, useState } from 'react';
import { flushSync } from 'react-dom';

/** A graph opens at this scale if fitting it would make the names illegible. */
const LEGIBLE_SCALE = 0.7;
const STEP = 1.5;
/** Must match styles/chain.css. */
export const HEIGHT_SHARE = 0.7;
const PADDING = 8;

export interface Size {
  readonly width: number;
  readonly height: number;
}

interface Zoom {
  readonly scale: number;
  /** The scale at which the whole graph is visible; at most 1. */
  readonly fit: number;
  /** Null if the graph fits at full size. */
  readonly controls: ReactNode;
  readonly onKeyDown: (event: KeyboardEvent) => void;
}

export function useZoom(box: RefObject<HTMLElement | null>, graph: Size, opensFitted: boolean): Zoom {
  const [room, setRoom] = useState<Size>();
  const [chosen, setChosen] = useState(opensFitted ? 0 : LEGIBLE_SCALE);
  useEffect(() => {
    const element = box.current;
    if (element === null) return;
    const observer = new ResizeObserver(() =>
      setRoom({ width: element.offsetWidth - PADDING - 1, height: HEIGHT_SHARE * innerHeight - PADDING - 1 }),
    );
    observer.observe(element);
    return () => observer.disconnect();
  }, [box]);
  const fit = room === undefined ? 1 : Math.min(1, room.width / graph.width, room.height / graph.height);
  const bounded = (wanted: number): number => Math.min(1, Math.max(fit, wanted));
  const scale = bounded(chosen);
  const zoomTo = (wanted: number): void => {
    const element = box.current;
    if (element === null) return;
    const factor = bounded(wanted) / scale;
    const x = element.scrollLeft + Math.min(element.clientWidth, graph.width * scale) / 2;
    const y = element.scrollTop + element.clientHeight / 2;
    flushSync(() => setChosen(wanted));
    element.scrollTo(x * factor - element.clientWidth / 2, y * factor - element.clientHeight / 2);
  };
  const actions = [
    { name: 'Zoom out', label: '−', keys: ['-'], to: scale / STEP },
    { name: 'Zoom in', label: '+', keys: ['+', '='], to: scale * STEP },
    { name: 'Fit', label: 'Fit', keys: ['0'], to: 0 },
  ];
  const onKeyDown = (event: KeyboardEvent): void => {
    const action = actions.find(({ keys }) => keys.includes(event.key));
    if (action === undefined || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    zoomTo(action.to);
  };
  const controls = (
    <span className="zoom">
      <small aria-live="polite">{Math.ceil(scale * 100)}%</small>
      {actions.map(({ name, label, keys, to }) => (
        <button
          key={name}
          type="button"
          className="small"
          aria-label={name}
          title={`${name} (${keys[0]})`}
          aria-disabled={bounded(to) === scale}
          onClick={() => zoomTo(to)}
        >
          {label}
        </button>
      ))}
    </span>
  );
  return { scale, fit, controls: fit < 1 ? controls : null, onKeyDown };
}

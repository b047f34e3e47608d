/** Status icons. Each status has its own shape as well as its own colour. */
import type { ReactNode } from 'react';
import { STATUS_LABELS, type Status } from '../format/status.ts';

export function Shape({
  kind,
  x,
  y,
  r = 5,
}: {
  readonly kind: Status;
  readonly x: number;
  readonly y: number;
  readonly r?: number;
}) {
  switch (kind) {
    case 'ok':
      return <circle className="ok" cx={x} cy={y} r={r} />;
    case 'run':
      return (
        <g className="run">
          <circle className="ring" cx={x} cy={y} r={r - 0.8} />
          <circle cx={x} cy={y} r={r * 0.32} />
        </g>
      );
    case 'late':
      return (
        <path
          className="late"
          d={`M${x} ${y - r * 1.1}l${r * 1.1} ${r * 1.1}l${-r * 1.1} ${r * 1.1}l${-r * 1.1} ${-r * 1.1}Z`}
        />
      );
    case 'bad':
      return (
        <path
          className="bad line"
          d={`M${x - r * 0.85} ${y - r * 0.85}l${r * 1.7} ${r * 1.7}m0 ${-r * 1.7}l${-r * 1.7} ${r * 1.7}`}
        />
      );
    case 'missed':
      return (
        <g className="missed">
          <circle cx={x} cy={y} r={r - 0.6} />
          <path d={`M${x - r * 0.6} ${y + r * 0.6}l${r * 1.2} ${-r * 1.2}`} />
        </g>
      );
    case 'skip':
      return <path className="skip line" d={`M${x - r} ${y}h${r * 2}`} />;
    case 'next':
      return <circle className="next" cx={x} cy={y} r={r - 1.2} />;
    case 'blocked':
      return <path className="blocked" d={`M${x} ${y - r * 0.9}l${r} ${r * 1.75}h${-r * 2}Z`} />;
    case 'wait':
      return (
        <g className="wait">
          <circle cx={x} cy={y} r={r - 0.6} />
          <path d={`M${x} ${y - r + 0.6}a${r - 0.6} ${r - 0.6} 0 0 0 0 ${2 * r - 1.2}Z`} />
        </g>
      );
    case 'continued':
      return (
        <path
          className="continued"
          d={`M${x - r} ${y}h${r * 2}m${-r * 0.8} ${-r * 0.8}l${r * 0.8} ${r * 0.8}l${-r * 0.8} ${r * 0.8}`}
        />
      );
  }
}

export function StatusIcon({ kind }: { readonly kind: Status }) {
  return (
    <svg className="mark" width="14" height="14" aria-hidden="true">
      <Shape kind={kind} x={7} y={7} />
    </svg>
  );
}

export function StatusLabel({ kind, children }: { readonly kind: Status; readonly children?: ReactNode }) {
  return (
    <span className="state">
      <StatusIcon kind={kind} />
      {children ?? STATUS_LABELS[kind]}
    </span>
  );
}

interface LegendProps {
  readonly kinds: readonly Status[];
  /** Replaces some of the default labels. */
  readonly labels?: Readonly<Partial<Record<Status, string>>>;
}

export function Legend({ kinds, labels }: LegendProps) {
  return (
    <div className="legend">
      {kinds.map((kind) => (
        <span key={kind}>
          <StatusIcon kind={kind} />
          {labels?.[kind] ?? STATUS_LABELS[kind]}
        </span>
      ))}
    </div>
  );
}

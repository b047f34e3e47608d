/** Renders the report's plots as deterministic SVG that is readable on light and dark pages. */
import { parse, resetSVGDefIds, View } from 'vega';
import { type Config, compile, type TopLevelSpec } from 'vega-lite';
import { type Answer, SIDES, type Side } from './part.ts';

export type { TopLevelSpec } from 'vega-lite';

export async function plot(spec: TopLevelSpec): Promise<string> {
  // Vega numbers clip paths per process, so reset the counter to get stable output.
  resetSVGDefIds();
  const view = new View(parse(compile(spec, { config: THEME }).spec), { renderer: 'none' });
  try {
    return await view.toSVG();
  } finally {
    view.finalize();
  }
}

export const SIDE_COLORS: Readonly<Record<Side, string>> = { Carillon: '#b8700f', Dkron: '#2a63b8' };

/** The `color` encoding for rows with a `side` field. */
export const BY_SIDE = {
  field: 'side',
  type: 'nominal',
  title: null,
  scale: { domain: SIDES.slice(), range: SIDES.map((side) => SIDE_COLORS[side]) },
} as const;

/** A grouped bar chart of both sides, with value labels. `group` is the x-axis category. */
export function barsBySide(
  values: readonly { readonly side: Side; readonly group: string; readonly value: number; readonly label: string }[],
  title: string,
): TopLevelSpec {
  // Leave space for the labels above the bars.
  const domainMax = 1.1 * Math.max(...values.map(({ value }) => value));
  const y = { field: 'value', type: 'quantitative', title, axis: { tickCount: 5 }, scale: { domainMax } } as const;
  return {
    data: { values: [...values] },
    encoding: {
      x: { field: 'group', type: 'nominal', sort: null, title: null, axis: { labelAngle: 0 } },
      xOffset: { field: 'side', sort: [...SIDES] },
      y,
    },
    layer: [
      { mark: 'bar', encoding: { color: BY_SIDE } },
      { mark: { type: 'text', dy: -8, fontSize: 12, color: TEXT_COLOR }, encoding: { text: { field: 'label' } } },
    ],
  };
}

/** Small bar charts side by side. Each has its own scale, which starts at zero. */
export function answerPanels(answers: readonly Answer[], heading: string): TopLevelSpec {
  return {
    title: heading,
    spacing: 40,
    hconcat: answers.map(({ title, bars }) => ({
      title: { text: [...title], anchor: 'middle', fontSize: 12, fontWeight: 'normal' },
      width: 170,
      height: 170,
      data: { values: [...bars] },
      encoding: {
        x: { field: 'side', type: 'nominal', title: null, axis: { labelAngle: 0 } },
        y: { field: 'value', type: 'quantitative', axis: null, scale: { nice: false } },
      },
      layer: [
        { mark: 'bar', encoding: { color: { ...BY_SIDE, legend: null } } },
        { mark: { type: 'text', dy: -8, fontSize: 12, color: TEXT_COLOR }, encoding: { text: { field: 'label' } } },
      ],
    })),
  };
}

/** A layer over points or bars: a line from the field `low` to the field `high` of each row. */
export function errorBars(x: string, { low = 'low', high = 'high' } = {}) {
  return {
    mark: { type: 'rule', strokeWidth: 1.5 },
    encoding: { x: { field: x }, y: { field: low, type: 'quantitative' }, y2: { field: high } },
  } as const;
}

const TEXT_COLOR = '#1d2126';
const AXIS_COLOR = '#59626c';
const GRID_COLOR = '#e6e3dc';

const THEME: Config = {
  background: '#fff',
  padding: 12,
  font: 'sans-serif',
  aria: false,
  view: { continuousWidth: 560, continuousHeight: 280, discreteWidth: 560, discreteHeight: { step: 28 }, stroke: null },
  title: { color: TEXT_COLOR, fontSize: 14, anchor: 'start', offset: 12 },
  axis: {
    labelColor: AXIS_COLOR,
    titleColor: TEXT_COLOR,
    titleFontWeight: 'normal',
    labelFontSize: 12,
    titleFontSize: 12,
    titlePadding: 8,
    labelFlush: false,
    gridColor: GRID_COLOR,
    domainColor: AXIS_COLOR,
    tickColor: AXIS_COLOR,
  },
  header: { labelColor: TEXT_COLOR, titleColor: TEXT_COLOR, labelFontSize: 12, titleFontSize: 12 },
  legend: { labelColor: TEXT_COLOR, titleColor: TEXT_COLOR, labelFontSize: 12, titleFontSize: 12, orient: 'top' },
  range: { category: [SIDE_COLORS.Carillon, SIDE_COLORS.Dkron, '#1c7a57', '#b9322c', '#7c848d', '#7a4fa3'] },
  line: { strokeWidth: 2 },
  point: { filled: true, size: 50, opacity: 1 },
  bar: { color: SIDE_COLORS.Carillon },
};

/** Derives the charts of README.md from its tables, so that each figure is recorded once. */
import type { TopLevelSpec } from '../study/plot.ts';

/** An image, and the table that follows it. */
const CHART = /^!\[(.+)\]\((charts\/[\w-]+\.svg)\)\n\n((?:\|.*\n)+)/gm;

interface Bar {
  readonly measurement: string;
  readonly system: string;
  readonly value: number;
  readonly text: string;
}

export function chartsIn(page: string): { readonly title: string; readonly file: string; readonly bars: Bar[] }[] {
  return [...page.matchAll(CHART)].map(([, title = '', file = '', table = '']) => ({
    title,
    file,
    bars: barsOf(table),
  }));
}

/** The cells of a row must have the same unit. */
function barsOf(table: string): Bar[] {
  const [heading = [], , ...rows] = table.trim().split('\n').map(cellsOf);
  return rows.flatMap(([measurement = '', ...cells]) =>
    cells
      .map((text, index) => {
        const value = Number.parseFloat(text.replaceAll(',', ''));
        return { measurement, system: heading[index + 1] ?? '', value, text };
      })
      .filter(({ system, value }) => system !== 'Ratio' && !Number.isNaN(value)),
  );
}

function cellsOf(line: string): string[] {
  const plainText = line.replaceAll(/\]\([^)]*\)|[[`]/g, '');
  return plainText
    .split('|')
    .slice(1, -1)
    .map((cell) => cell.trim());
}

export function chartOf(title: string, values: Bar[]): TopLevelSpec {
  const system = { field: 'system', type: 'nominal', sort: null, title: null } as const;
  const sort = [...new Set(values.map(({ measurement }) => measurement))];
  return {
    title,
    data: { values },
    facet: { field: 'measurement', sort, title: null, header: { labelAnchor: 'start' } },
    columns: 2,
    resolve: { scale: { x: 'independent' } },
    spec: {
      width: 240,
      height: { step: 18 },
      encoding: { y: { ...system, axis: { labelLimit: 0 } }, x: { field: 'value', type: 'quantitative', axis: null } },
      layer: [
        { mark: 'bar', encoding: { color: { ...system, legend: null } } },
        { mark: { type: 'text', align: 'left', dx: 4 }, encoding: { text: { field: 'text' } } },
      ],
    },
  };
}

/** Measures CPU time, memory and price, per 1,000 runs and per month, at several load levels. */
import { plainEcho, putEcho, runEcho } from '../echo.ts';
import { closedLoop, pause, type SystemUnderTest, watchCosts } from '../harness.ts';
import { formatNumber, table } from '../markdown.ts';
import { median } from '../median.ts';
import { allProcesses } from '../processes.ts';
import { nodeMebibytes } from './node-memory.ts';
import { comparison, listBySide, type Part, SIDES, type Side, type Study } from './part.ts';
import { PRICES } from './prices.ts';

/** Totals for all nodes. */
export interface Usage {
  readonly runsPerSecond: number;
  /** CPU cores used. */
  readonly processors: number;
  readonly gibibytes: number;
}

const LOADS = ['nothing to do', '2 jobs due each second', '8 clients', '32 clients'] as const;
type LoadName = (typeof LOADS)[number];
export type Costs = Readonly<Record<LoadName, Usage>>;

export interface CostsScale {
  readonly warmUpSeconds: number;
  readonly seconds: number;
  /** Both runtimes keep collecting garbage for a while after a load. */
  readonly restSeconds: number;
}

const SCALE: CostsScale = { warmUpSeconds: 6, seconds: 4, restSeconds: 30 };
const REPETITIONS = [1, 2, 3] as const;
/** CPU time has a resolution of 10 ms per thread. */
const LOW_LOAD_DURATION_FACTOR = 2;
const HOURS_PER_MONTH = 730;

export const costs: Part<Costs> = {
  name: 'costs',
  repetitions: REPETITIONS.length,
  cells: REPETITIONS.flatMap((repetition) =>
    SIDES.map((side) => ({
      key: keyOf(side, repetition),
      seconds: 70,
      measure: (study: Study) => measureCosts(study, side, SCALE),
    })),
  ),
  write: (results) => {
    const sides = SIDES.flatMap((side) => {
      const all = REPETITIONS.flatMap((repetition) => results.get(keyOf(side, repetition)) ?? []);
      return all.length === 0
        ? []
        : [{ side, clusters: all.length, usages: LOADS.map((load) => ({ load, ...mediansOf(all, load) })) }];
    });
    const summary = writeSummary(sides);
    const bars = sides.flatMap(({ side, usages }) =>
      usages
        .filter(({ load }) => load === 'nothing to do')
        .map((usage) => HOURS_PER_MONTH * pricePerHour(usage))
        .map((value) => ({ side, value, label: formatPrice(value) })),
    );
    const comparisons = [comparison('Monthly cost of an idle cluster', bars, ({ label }) => label)];
    const sentence = `At cloud prices, the CPU and memory that an idle cluster uses in a month cost ${listBySide(bars)}.`;
    const answers = [{ sentence, title: ['Monthly cost when idle', '(lower is better)'], bars }];
    const overview = sides.length === 0 ? '' : writeOverview(sides);
    return Promise.resolve({ answers, comparisons, summary, overview, text: writeDetails(sides), plots: new Map() });
  },
};

function keyOf(side: Side, repetition: number): string {
  return `${side}, repetition ${repetition}`;
}

export async function measureCosts(study: Study, side: Side, scale: CostsScale): Promise<Costs> {
  const { warmUpSeconds, seconds, restSeconds } = scale;
  const system = await study.start(side, { servers: 3, agents: 2 });
  const measureUnderLoad = async (clients: number): Promise<Usage> => {
    const { perSecond, nodeCpuUs = 0 } = await closedLoop({ system, clients, seconds, call: runEcho });
    return { runsPerSecond: perSecond, processors: (perSecond * nodeCpuUs) / 1e6, gibibytes: gibibytesOf(system) };
  };
  const measureWithoutClients = async (runsPerSecond: number): Promise<Usage> => {
    const readCosts = watchCosts(system);
    await pause(LOW_LOAD_DURATION_FACTOR * seconds * 1_000);
    const { nodeCpuUs = 0 } = readCosts(LOW_LOAD_DURATION_FACTOR * seconds);
    return { runsPerSecond, processors: nodeCpuUs / 1e6, gibibytes: gibibytesOf(system) };
  };
  try {
    await putEcho(system);
    await closedLoop({ system, clients: 32, seconds: warmUpSeconds, call: runEcho });
    const heavy = await measureUnderLoad(32);
    const moderate = await measureUnderLoad(8);
    await pause(restSeconds * 1_000);
    const idle = await measureWithoutClients(0);
    for (const name of ['bench-tick-1', 'bench-tick-2']) await putEcho(system, plainEcho(name, '* * * * * *'));
    const scheduled = await measureWithoutClients(2);
    return { 'nothing to do': idle, '2 jobs due each second': scheduled, '8 clients': moderate, '32 clients': heavy };
  } finally {
    await system.close();
  }
}

function gibibytesOf({ processes }: SystemUnderTest): number {
  const all = allProcesses();
  return processes.reduce((sum, { pid }) => sum + nodeMebibytes(pid, all), 0) / 2 ** 10;
}

function mediansOf(all: readonly Costs[], load: LoadName): Usage {
  const medianOf = (field: keyof Usage) => median(all.map((result) => result[load][field]));
  return {
    runsPerSecond: medianOf('runsPerSecond'),
    processors: medianOf('processors'),
    gibibytes: medianOf('gibibytes'),
  };
}

function pricePerHour({ processors, gibibytes }: Usage): number {
  return processors * PRICES.processorHour + gibibytes * PRICES.gibibyteHour;
}

function pricePerThousand(usage: Usage): number {
  return (pricePerHour(usage) / 3_600) * (1_000 / usage.runsPerSecond);
}

interface SideUsage {
  readonly side: Side;
  readonly clusters: number;
  readonly usages: readonly (Usage & { readonly load: LoadName })[];
}

function writeSummary(sides: readonly SideUsage[]): string {
  const sentences = sides.flatMap(({ side, usages: [idle, scheduled, , heavy] }) => {
    if (idle === undefined || scheduled === undefined || heavy === undefined) return [];
    return `1,000 runs on ${side} cost ${formatPrice(pricePerThousand(heavy))} with 32 clients and ${formatPrice(pricePerThousand(scheduled))} with two jobs due every second; its idle cluster costs ${formatPrice(HOURS_PER_MONTH * pricePerHour(idle))} a month.`;
  });
  return sentences.join(' ');
}

function writeOverview(sides: readonly SideUsage[]): string {
  const prices = sides.flatMap(({ side, usages }) =>
    usages.flatMap((usage) =>
      usage.load === '32 clients' ? `${formatPrice(1_000 * pricePerThousand(usage))} on ${side}` : [],
    ),
  );
  return `## Cost

At cloud prices for the CPU and memory actually used, a million runs on a busy cluster cost ${prices.join(' and ')}.
On a lightly loaded cluster memory makes the difference. Real bills are higher, because clouds charge for
reserved resources.`;
}

function writeDetails(sides: readonly SideUsage[]): string {
  const rows = LOADS.flatMap((load, index) =>
    sides.flatMap(({ side, usages }) => {
      const usage = usages[index];
      if (usage === undefined) return [];
      const { runsPerSecond, processors, gibibytes } = usage;
      const secondsPerThousand = 1_000 / runsPerSecond;
      const perRunCells =
        runsPerSecond === 0
          ? ['', '', '']
          : [
              `${formatNumber(processors * secondsPerThousand)} s`,
              `${formatNumber(gibibytes * secondsPerThousand)} GiB s`,
              formatPrice(pricePerThousand(usage)),
            ];
      const month = formatPrice(HOURS_PER_MONTH * pricePerHour(usage));
      return [[load, side, formatNumber(processors), `${formatNumber(gibibytes)} GiB`, ...perRunCells, month]];
    }),
  );
  const head = [
    'Load',
    '',
    'CPU cores used',
    'Memory',
    'CPU time per 1,000 runs',
    'Memory per 1,000 runs',
    'Cost per 1,000 runs',
    'Cost per month',
  ];
  return `## Costs

${table(head, rows).join('\n')}

The figures are totals for three servers and two agents, plus nats-server for Carillon. Each run is a shell echo. They are
medians over alternating clusters (${sides.map(({ side, clusters }) => `${clusters} of ${side}`).join(', ')}). At low load the fixed cost dominates, so each run costs more.

**Prices:** ${PRICES.processorHour} ${PRICES.currency} per core-hour and ${PRICES.gibibyteHour} ${PRICES.currency} per GiB-hour (${PRICES.source}), with ${HOURS_PER_MONTH} hours in a month.
They are applied to the resources used; clouds charge for the resources reserved, which is more. To use your own prices, edit
\`bench/study/prices.ts\` and run \`npm run study -- --report\`.`;
}

function formatPrice(price: number): string {
  return `${formatDigits(price)} ${PRICES.currency}`;
}

/** Avoids exponent notation. */
function formatDigits(value: number): string {
  return value >= 1 ? value.toFixed(2) : value.toLocaleString('en-US', { maximumSignificantDigits: 2 });
}

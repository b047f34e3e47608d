/** The chapter on the trade-off between throughput and availability, by number of servers. */
import { formatNumber, percent, table } from '../markdown.ts';
import { median } from '../median.ts';
import { DOWN_MS, type Outage } from './outage.ts';
import { type Answer, type Chapter, comparison, listBySide, SIDES, type Side } from './part.ts';
import { BY_SIDE, barsBySide, errorBars, plot, type TopLevelSpec } from './plot.ts';

export interface Reliability {
  readonly perSecond: number;
  /** With one client. */
  readonly p50Ms: number;
  readonly outages: readonly Outage[];
}

/** All repetitions for one cluster size; at least one. */
export interface SizeResults {
  readonly side: Side;
  readonly servers: number;
  readonly all: readonly Reliability[];
}

export async function writeReliability(measured: readonly SizeResults[]): Promise<Chapter> {
  const points = measured.map(pointOf);
  const recommendations = SIDES.flatMap((side) => writeRecommendation(points.filter((point) => point.side === side)));
  const threeServers = points.filter(({ servers }) => servers === 3);
  return {
    answers: answersOf(points),
    comparisons: [
      comparison('Failover: median time to the first run after the leader is killed', threeServers, ({ runMs }) =>
        formatSeconds(runMs.middle),
      ),
      comparison('Scheduled runs lost per failover', threeServers, ({ lost }) => formatNumber(lost)),
    ],
    summary: recommendations.join(' '),
    overview: writeOverview(points),
    text: writeDetails(points),
    plots: new Map([
      ['reliability.svg', await plot(speedAgainstOutage(points))],
      ['outage.svg', await plot(barsBySide(outageBars(points), 'Seconds until a job ran again'))],
      ['share.svg', await plot(barsBySide(shareBars(points), '% of single-server throughput'))],
    ]),
  };
}

interface Spread {
  readonly low: number;
  readonly middle: number;
  readonly high: number;
}

interface Point {
  readonly side: Side;
  readonly servers: number;
  readonly perSecond: Spread;
  readonly p50Ms: number;
  readonly writeMs: Spread;
  readonly runMs: Spread;
  readonly gapMs: Spread;
  /** Means per kill, for a job that is due every second. */
  readonly late: number;
  readonly missed: number;
  readonly lost: number;
  readonly kills: number;
}

function pointOf({ side, servers, all }: SizeResults): Point {
  const outages = all.flatMap((result) => result.outages);
  const times = outages.flatMap((outage) => outage.times);
  const mean = (values: readonly number[]) => values.reduce((sum, value) => sum + value, 0) / values.length;
  return {
    side,
    servers,
    perSecond: spreadOf(all.map(({ perSecond }) => perSecond)),
    p50Ms: median(all.map(({ p50Ms }) => p50Ms)),
    writeMs: spreadOf(outages.map(({ writeMs }) => writeMs)),
    runMs: spreadOf(outages.map(({ runMs }) => runMs)),
    gapMs: spreadOf(times.map(({ longestGapMs }) => longestGapMs)),
    late: mean(times.map(({ late }) => late)),
    missed: mean(times.map(({ missed }) => missed)),
    lost: mean(times.map(({ lost }) => lost)),
    kills: outages.length,
  };
}

function spreadOf(values: readonly number[]): Spread {
  return { low: Math.min(...values), middle: median(values), high: Math.max(...values) };
}

/** More servers are recommended only if they shorten the outage by at least this much. */
const IMPROVEMENT_MS_MIN = 1_000;

/** Recommends a cluster size for one side. Empty with fewer than two sizes. */
function writeRecommendation(points: readonly Point[]): string[] {
  const shortestMs = Math.min(...points.map(({ runMs }) => runMs.middle));
  const best = points.find(({ runMs }) => runMs.middle < shortestMs + IMPROVEMENT_MS_MIN);
  const fastest = points.toSorted((left, right) => right.perSecond.middle - left.perSecond.middle)[0];
  if (points.length < 2 || best === undefined || fastest === undefined) return [];
  const { side, servers, perSecond, runMs } = best;
  const figures = `${formatNumber(perSecond.middle)} runs per second, and the first run ${formatSeconds(runMs.middle)} after \`kill -9\` of the leader`;
  const comparison =
    best === fastest
      ? 'No other cluster size was faster.'
      : `With ${formatServers(fastest.servers)} it is fastest, at ${formatNumber(fastest.perSecond.middle)} runs per second, but takes ${formatSeconds(fastest.runMs.middle)} to recover.`;
  const choice = servers === 1 ? `${side} does best with` : `For high availability, ${side} does best with`;
  return [`${choice} ${formatServers(servers)}: ${figures}. ${comparison}`];
}

function writeDetails(points: readonly Point[]): string {
  const rows = points.map((point) => [
    point.side,
    String(point.servers),
    `${formatNumber(point.perSecond.middle)}/s`,
    `${formatNumber(point.p50Ms)} ms`,
    formatSpread(point.writeMs),
    formatSpread(point.runMs),
    formatSpread(point.gapMs),
    [point.late, point.missed, point.lost].map(formatNumber).join(' · '),
  ]);
  const head = [
    '',
    'Servers',
    'Runs, 32 clients',
    'p50, 1 client',
    'First write',
    'First run',
    'Longest gap',
    'Late · missed · lost',
  ];
  const losses = SIDES.flatMap((side) => writeLosses(side, points));
  return `## Throughput and availability

![Throughput against the time to the first run after the leader was killed](../plots/reliability.svg)

Each point is labelled with its number of servers, and its bar spans the shortest to the longest outage. Lower and further right
is better.

**How many servers do you need?**

${USE_CASES.flatMap((useCase) => writeUseCase(useCase, points)).join('\n')}

**What happens to runs scheduled during the outage?** ${losses.join(' ')}

${table(head, rows).join('\n')}

Times after the kill are medians, with the maximum in parentheses. *Longest gap* is the time between two runs of a job that is
due every second. The last column counts that job's scheduled times per kill: those that ran more than a second late, those
recorded as missed, and those that neither ran nor were recorded.

**Method.** Two agents run a shell echo for 32 clients that wait for the result, then for one client. The leader is then killed
with \`kill -9\` and restarted with its data ${formatSeconds(DOWN_MS)} later. Each row covers up to ${Math.max(0, ...points.map(({ kills }) => kills))} kills. During the outage, clients keep
sending new jobs and runs to the other servers, and the first success is timed. Every Dkron node is given the addresses of all
others; without them, a single server takes half a minute to find its agents.`;
}

function answersOf(points: readonly Point[]): Answer[] {
  const threeServers = points.filter(({ servers }) => servers === 3);
  const rates = threeServers.map(({ side, perSecond: { middle } }) => ({
    side,
    value: middle,
    label: formatNumber(middle),
  }));
  const shares = shareBars(points).filter(({ group }) => group === formatServers(3));
  const ofOneServer =
    shares.length === rates.length
      ? `, or ${shares.map(({ label }) => label).join(' and ')} of what a single server does`
      : '';
  const losses = threeServers.map(({ side, lost }) => ({ side, label: lost === 0 ? 'none' : formatNumber(lost) }));
  const outages = outageBars(threeServers);
  return [
    {
      sentence: `When the leader of three servers is killed, jobs run again after ${listBySide(outages)}, and of the runs scheduled meanwhile, an average failover loses ${listBySide(losses)}.`,
      title: ['Failover time', '(lower is better)'],
      bars: outages,
    },
    {
      sentence: `A newly started cluster of that size completes ${listBySide(rates.map(({ side, label }) => ({ side, label: `${label} runs per second` })))}${ofOneServer}.`,
      title: ['Runs per second', '(higher is better)'],
      bars: rates,
    },
  ];
}

function writeOverview(points: readonly Point[]): string {
  const losses = SIDES.flatMap((side) => writeLostTimes(points.filter((point) => point.side === side)));
  return `## Failover

The leader was killed and restarted ${formatSeconds(DOWN_MS)} later, while a client kept requesting runs. The bars show the median time until one
succeeded:

![Seconds until a job ran again, with one, three and five servers](study/plots/outage.svg)

With one server, nothing runs until it has restarted. With three or five, the others elect a new leader.

Another job was due every second. A scheduled run counts as lost if it neither ran nor was recorded as missed. ${losses.join(' ')}

## The cost of more servers

Every change must be replicated to a quorum, so throughput falls as servers are added:

![Share of single-server throughput, with one, three and five servers](study/plots/share.svg)

All servers share two cores here, so each added server also takes CPU time from the others. Three servers tolerate one failure,
and five tolerate two.`;
}

function writeLostTimes(points: readonly Point[]): string[] {
  const [first] = points;
  if (first === undefined) return [];
  const numbers = points.map(({ servers, lost }) => `${formatNumber(lost)} with ${formatServers(servers)}`);
  return [
    points.every(({ lost }) => lost === 0)
      ? `${first.side} lost none.`
      : `${first.side} lost, on average per kill, ${numbers.join(', ')}.`,
  ];
}

function outageBars(points: readonly Point[]) {
  return points.map(({ side, servers, runMs }) => ({
    side,
    group: formatServers(servers),
    value: runMs.middle / 1_000,
    label: formatSeconds(runMs.middle),
  }));
}

function shareBars(points: readonly Point[]) {
  return points.flatMap(({ side, servers, perSecond }) => {
    const singleServer = points.find((point) => point.side === side && point.servers === 1);
    if (singleServer === undefined) return [];
    const share = perSecond.middle / singleServer.perSecond.middle;
    return [{ side, group: formatServers(servers), value: 100 * share, label: percent(share) }];
  });
}

/** Describes the lost runs of a job that is due every second. */
function writeLosses(side: Side, points: readonly Point[]): string[] {
  const sidePoints = points.filter((point) => point.side === side);
  if (sidePoints.length === 0) return [];
  const losses = sidePoints.filter(({ lost }) => lost > 0);
  if (losses.length === 0) return [`${side} lost no scheduled runs: each one ran or was recorded as missed.`];
  const numbers = losses.map(({ servers, lost }) => `${formatNumber(lost)} with ${formatServers(servers)}`);
  return [`${side} neither ran nor recorded some scheduled runs. On average, each kill lost ${numbers.join(', ')}.`];
}

const USE_CASES = [
  { servers: 1, use: 'is enough if jobs can wait for the init system to restart the scheduler' },
  { servers: 3, use: 'tolerate the loss of one server' },
  { servers: 5, use: 'tolerate the loss of two servers at once' },
] as const;

function writeUseCase({ servers, use }: (typeof USE_CASES)[number], points: readonly Point[]): string[] {
  const figures = points
    .filter((point) => point.servers === servers)
    .map(({ side, perSecond, runMs }) => {
      const singleServer = points.find((point) => point.side === side && point.servers === 1);
      const share =
        singleServer === undefined || servers === 1 ? undefined : perSecond.middle / singleServer.perSecond.middle;
      const speed = share === undefined ? '' : `${percent(share)} of single-server throughput, `;
      return `${side}: ${speed}first run after ${formatSeconds(runMs.middle)}`;
    });
  if (figures.length === 0) return [];
  return [`- **${capitalize(formatServers(servers))}** ${use}. ${figures.join('; ')}.`];
}

function speedAgainstOutage(points: readonly Point[]): TopLevelSpec {
  const values = points.map(({ side, servers, perSecond, runMs }) => ({
    side,
    servers,
    speed: perSecond.middle,
    outage: runMs.middle / 1_000,
    low: runMs.low / 1_000,
    high: runMs.high / 1_000,
  }));
  const x = { field: 'speed', type: 'quantitative', title: 'Runs per second', scale: { zero: true } } as const;
  const y = {
    field: 'outage',
    type: 'quantitative',
    title: 'Seconds to the first run after a kill',
    scale: { type: 'log' },
  } as const;
  const bars = errorBars('speed');
  return {
    data: { values },
    encoding: { color: BY_SIDE },
    layer: [
      { ...bars, encoding: { ...bars.encoding, x } },
      { mark: { type: 'line', strokeDash: [4, 4] }, encoding: { x, y, order: { field: 'servers' } } },
      { mark: 'point', encoding: { x, y } },
      { mark: { type: 'text', align: 'left', dx: 6, dy: -8 }, encoding: { x, y, text: { field: 'servers' } } },
    ],
  };
}

function formatServers(servers: number): string {
  const word = { 1: 'one', 3: 'three', 5: 'five' }[servers] ?? String(servers);
  return `${word} ${servers === 1 ? 'server' : 'servers'}`;
}

function capitalize(text: string): string {
  return text.slice(0, 1).toUpperCase() + text.slice(1);
}

function formatSpread({ middle, high }: Spread): string {
  return `${formatSeconds(middle)} (${formatSeconds(high)})`;
}

function formatSeconds(ms: number): string {
  return `${formatNumber(Number((ms / 1_000).toPrecision(2)))} s`;
}

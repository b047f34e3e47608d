/** Entry point of `npm run bench:release`, which compares this build with the latest release. See METHODS.md. */
import { existsSync } from 'node:fs';
import { cp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { exitWithUsageError, readArguments } from '../../test/helpers/arguments.ts';
import { LATEST_RELEASE, releasedBuild } from '../../test/helpers/released-build.ts';
import { type Baseline, baselineIn } from '../baseline.ts';
import { ChildGroup } from '../child-group.ts';
import { DueTooEarly, repeatIfVoid } from '../due-time.ts';
import { formatNumber, table } from '../markdown.ts';
import { median } from '../median.ts';
import { carillon, startNode } from '../node.ts';
import { peakResidentBytes } from '../processes.ts';
import { createProgress } from '../progress.ts';
import { compare, type LoadResult } from './compare.ts';
import { inStep } from './in-step.ts';
import { LOADS, type Load, type Trial } from './loads.ts';
import { type Cost, RESOURCES, type Resource, type Round, ratios, regressions } from './verdict.ts';

const USAGE = `npm run bench:release -- [--loads NAME,…] [--rounds N] [--scale N] [--minutes N] [--baseline COMMIT|DIR]; loads: ${Object.keys(LOADS).join(', ')}`;
const RESOURCE_NAMES: Readonly<Record<Resource, string>> = { timeMs: 'time', megabytes: 'memory' };
const HEAD = [
  'Load',
  'Time in ms, release → current',
  'Ratio (range)',
  'Peak MB',
  'Ratio (range)',
  'Rounds',
  'Verdict',
];

const { values } = readArguments('bench:release', USAGE, {
  options: {
    loads: { type: 'string' },
    rounds: { type: 'string' },
    scale: { type: 'string' },
    minutes: { type: 'string' },
    baseline: { type: 'string' },
  },
});
const loads = values.loads?.split(',') ?? Object.keys(LOADS).filter((load) => !LOADS[load]?.isOptional);
for (const load of loads) if (!Object.hasOwn(LOADS, load)) fail(`unknown load: ${load}`);
const [roundsMin, scale, minutes] = [integer('rounds', 1), integer('scale', 1), integer('minutes', 9)];
if ('CARILLON_BENCH_PROGRAM' in process.env !== 'CARILLON_BENCH_BASELINE_PROGRAM' in process.env)
  fail('set both CARILLON_BENCH_PROGRAM and CARILLON_BENCH_BASELINE_PROGRAM, or neither');
// Exit handlers kill the child processes.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(130));

const progress = createProgress(process.stderr);
progress.step(`comparing with ${values.baseline ?? LATEST_RELEASE}`);
const builds: Readonly<Record<keyof Round, Baseline>> = {
  current: { program: carillon(), library: fileURLToPath(new URL('../../src/client/connect.js', import.meta.url)) },
  release: baselineIn(await releasedBuild(values.baseline)),
};
const scratch = await ChildGroup.open();
for (const load of loads) await prepare(load);
const results = await compare({
  loads,
  rounds: roundsMin,
  budgetMs: 60_000 * minutes,
  elapsedMs: () => performance.now(),
  isLateness,
  measure,
});
await scratch.close();
progress.done();
console.log(table(HEAD, results.map(rowOf)).join('\n'));
process.exit(results.some(({ load, rounds }) => regressions(rounds, isLateness(load)).length > 0) ? 1 : 0);

function isLateness(load: string): boolean {
  return LOADS[load]?.isLateness === true;
}

async function prepare(load: string): Promise<void> {
  const { fill, count } = LOADS[load] as Load;
  if (fill === undefined) return;
  progress.step(`${load}: filling a data directory`);
  const node = await startNode({ program: builds.release.program, directory: join(scratch.directory, load) });
  await fill(node, scale * count).finally(() => node.close());
}

async function measure(load: string, round: number): Promise<Round> {
  // One process must be spawned first, so neither build always gets that position.
  const sides = round % 2 === 0 ? (['release', 'current'] as const) : (['current', 'release'] as const);
  const costs = await repeatIfVoid((slack) =>
    inStep(
      sides.map(
        (side, position) => (barrier) =>
          measureSide(load, side, { barrier, position, slack }).catch((cause: unknown) => {
            throw cause instanceof DueTooEarly ? cause : new Error(`${load}, ${side}`, { cause });
          }),
      ),
    ),
  );
  return { release: costs[sides.indexOf('release')] as Cost, current: costs[sides.indexOf('current')] as Cost };
}

async function measureSide(
  load: string,
  side: keyof Round,
  step: Pick<Trial, 'barrier' | 'position' | 'slack'>,
): Promise<Cost> {
  const { run, count, flags = [] } = LOADS[load] as Load;
  const [filled, directory] = [join(scratch.directory, load), join(scratch.directory, side)];
  if (existsSync(filled)) await cp(filled, directory, { recursive: true });
  await step.barrier();
  const node = await startNode({ program: builds[side].program, directory, args: flags });
  try {
    await step.barrier();
    const trial = { ...step, node, build: builds[side], count: scale * count };
    const timeMs = (await run(trial)) / trial.count;
    await step.barrier();
    const megabytes = peakResidentBytes(node.pid) / 1e6;
    progress.step(`${load}, ${side}: ${formatNumber(timeMs)} ms, ${formatNumber(megabytes)} MB`);
    return { timeMs, megabytes };
  } finally {
    await node.close();
    await rm(directory, { recursive: true, force: true, maxRetries: 5 });
  }
}

function rowOf({ load, rounds }: LoadResult): string[] {
  const worse = regressions(rounds, isLateness(load)).map((resource) => RESOURCE_NAMES[resource]);
  return [
    `${load}, ${isLateness(load) ? 'lateness' : 'CPU'} per ${LOADS[load]?.unit}`,
    ...RESOURCES.flatMap((resource) => cellsOf(rounds, resource)),
    String(rounds.length),
    worse.length === 0 ? 'passed' : `FAILED: ${worse.join(', ')}`,
  ];
}

function cellsOf(rounds: readonly Round[], resource: Resource): string[] {
  const cost = (side: keyof Round): string => formatNumber(median(rounds.map((round) => round[side][resource])));
  const all = ratios(rounds, resource);
  const [middle, low, high] = [median(all), Math.min(...all), Math.max(...all)].map((ratio) => ratio.toFixed(2));
  return [`${cost('release')} → ${cost('current')}`, `${middle} (${low}–${high})`];
}

function integer(name: keyof typeof values, defaultValue: number): number {
  const text = values[name] ?? String(defaultValue);
  return /^[1-9][0-9]?$/.test(text) ? Number(text) : fail(`--${name} ${text}: expected an integer from 1 to 99`);
}

function fail(message: string): never {
  return exitWithUsageError('bench:release', USAGE, new Error(message));
}

/**
 * Proves that the simulator detects bugs: each bug in `planted-bugs.ts` is planted into a copy of the build, and must be
 * caught within its seed budget. Seeds that also fail without the bug are skipped.
 *
 * `npm run sim:planted` (see `USAGE`) prints progress on stderr and a table on stdout. It exits with status 1 if a bug
 * was not caught.
 */
import { spawn } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { readArguments } from '../helpers/arguments.ts';
import type { Patch, PlantedBug } from './bugs/patch.ts';
import { PLANTED_BUGS } from './bugs/planted-bugs.ts';

export interface Search {
  readonly from: number;
  /** The number of events with faults per seed. */
  readonly events: number;
  /** The folder with the compiled `src` and `test`. */
  readonly built?: string;
  /** Receives the number of seeds tried so far. */
  readonly onProgress?: (seeds: number) => void;
}

export interface Verdict {
  readonly bug: PlantedBug;
  /** The seed that caught the bug, or null. */
  readonly seed: number | null;
  /** The seed's violation, or the end of the output if the bug was not caught. */
  readonly text: string;
}

export async function plantAndRun(bug: PlantedBug, search: Search): Promise<Verdict> {
  const { from, events, built = BUILD_DIRECTORY, onProgress = () => {} } = search;
  const folder = join(projectOf(built), '.build', 'planted', `${process.pid}-${folders++}`);
  mkdirSync(folder, { recursive: true });
  try {
    // Inside the project, so that packages are found.
    for (const part of ['src', 'test']) cpSync(join(built, part), join(folder, part), { recursive: true });
    for (const patch of [bug, ...(bug.also ?? [])]) plant(join(folder, 'src', patch.file), bug.name, patch);
    const flags = bug.hasAllFields === true ? [] : ['--basic-jobs'];
    const end = from + bug.seedsMax;
    for (let next = from; next < end; ) {
      const result = await run(folder, { from: next, seeds: end - next, events, flags }, (seed) =>
        onProgress(seed - from + 1),
      );
      if (result.seed === null) return { bug, ...result };
      if (await passesWithoutBug(built, { from: result.seed, seeds: 1, events, flags })) return { bug, ...result };
      next = result.seed + 1;
    }
    return { bug, seed: null, text: 'the last seed also fails without the bug' };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

const BUILD_DIRECTORY = fileURLToPath(new URL('../..', import.meta.url));
const PROGRESS_SEEDS = 50;
const baselines = new Map<string, Promise<SearchResult>>();
let folders = 0;

/** Cached, because the same few seeds catch most bugs. */
async function passesWithoutBug(built: string, seeds: Seeds): Promise<boolean> {
  const key = JSON.stringify([built, seeds]);
  const baseline = baselines.get(key) ?? run(built, seeds);
  baselines.set(key, baseline);
  return (await baseline).seed === null;
}

function plant(file: string, name: string, { find, replace }: Patch): void {
  const text = readFileSync(file, 'utf8');
  const parts = text.split(find);
  if (parts.length !== 2) throw new Error(`'${name}': the patch matches ${parts.length - 1} times in ${file}`);
  writeFileSync(file, parts.join(replace));
}

interface Seeds extends Pick<Search, 'from' | 'events'> {
  readonly seeds: number;
  readonly flags: readonly string[];
}

interface SearchResult {
  readonly seed: number | null;
  readonly text: string;
}

/** Runs seeds in order until one fails. */
function run(
  built: string,
  { flags, ...seeds }: Seeds,
  onSeed: (seed: number) => void = () => {},
): Promise<SearchResult> {
  const options = Object.entries(seeds).flatMap(([name, value]) => [`--${name}`, String(value)]);
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [join(built, 'test', 'sim', 'main.js'), ...options, ...flags], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let output = '';
    let errors = '';
    child.stdout.setEncoding('utf8').on('data', (chunk: string) => {
      output += chunk;
    });
    createInterface({ input: child.stderr }).on('line', (line) => {
      const seed = /^seed (\d+):/.exec(line)?.[1];
      if (seed === undefined) errors = `${errors}${line}\n`.slice(-1_000);
      else onSeed(Number(seed));
    });
    child.on('error', reject);
    child.on('close', (code) => {
      const result = /^seed (\d+) fails: (.*)$/m.exec(output);
      if (code === 1 && result !== null) resolve({ seed: Number(result[1]), text: result[2] ?? '' });
      else if (code === 0) resolve({ seed: null, text: output.slice(-1_000) });
      else reject(new Error(`the simulation exited with status ${code}: ${errors}`));
    });
  });
}

function projectOf(folder: string): string {
  for (let directory = folder; directory !== dirname(directory); directory = dirname(directory))
    if (existsSync(join(directory, 'package.json'))) return directory;
  throw new Error(`no package.json above ${folder}`);
}

const USAGE = 'npm run sim:planted -- [--only WORDS] [--from 1] [--seeds N] [--events N] [--jobs 1]';

async function main(): Promise<void> {
  const { values } = readArguments('sim:planted', USAGE, {
    options: {
      only: { type: 'string', default: '' },
      from: { type: 'string', default: '1' },
      /** Overrides each bug's seed budget. */
      seeds: { type: 'string' },
      events: { type: 'string', default: '20000' },
      /** The number of bugs tested in parallel. */
      jobs: { type: 'string', default: '1' },
    },
  });
  const from = Number(values.from);
  // Start with the bugs that are caught quickly, for early results.
  const bugs = PLANTED_BUGS.filter(({ name }) => name.includes(values.only))
    .sort((left, right) => left.seedsMax - right.seedsMax)
    .map((bug) => (values.seeds === undefined ? bug : { ...bug, seedsMax: Number(values.seeds) }));
  const verdicts = new Map<PlantedBug, Verdict>();
  const remainingBugs = bugs.values();
  const work = async (): Promise<void> => {
    for (const bug of remainingBugs) {
      const print = (text: string): void => console.error(`${verdicts.size}/${bugs.length} ${bug.name}: ${text}`);
      const onProgress = (seeds: number): void => {
        if (seeds % PROGRESS_SEEDS === 0) print(`not caught after ${seeds} seeds`);
      };
      const verdict = await plantAndRun(bug, { from, events: Number(values.events), onProgress });
      verdicts.set(bug, verdict);
      print(verdict.seed === null ? `not caught by ${bug.seedsMax} seeds` : `caught by seed ${verdict.seed}`);
    }
  };
  await Promise.all(Array.from({ length: Number(values.jobs) }, work));
  console.log(`Seeds from ${from}.\n\n| reference | bug | seeds | caught by seed | violation |\n|---|---|---|---|---|`);
  for (const bug of bugs) {
    const { seed = null, text = '' } = verdicts.get(bug) ?? {};
    const summary = seed === null ? '' : text.slice(0, 160);
    console.log(`| ${bug.reference ?? ''} | ${bug.name} | ≤ ${bug.seedsMax} | ${seed ?? '**none**'} | ${summary} |`);
  }
  process.exitCode = bugs.some((bug) => (verdicts.get(bug)?.seed ?? null) === null) ? 1 : 0;
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) await main();

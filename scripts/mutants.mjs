// Do the tests notice a mistake? `npm run test:mutants -- FILES…` plants small ones, one at a time, into a copy of the built
// files, runs the unit tests that reach the place, the nearest first, and names the mistakes that all of them let pass.
// `mistakes.mjs` says which mistakes there are.
import { readdirSync, readFileSync } from 'node:fs';
import { SourceMap } from 'node:module';
import { availableParallelism } from 'node:os';
import { join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { changedFiles, Imports } from './affected.mjs';
import { BuiltCopy } from './built-copy.mjs';
import { choose, mistakesIn } from './mistakes.mjs';
import { isUnit } from './testing/selection.mjs';

const USAGE = 'npm run test:mutants -- [FILES | --changed] [--count 20] [--seed 1] [--jobs 2] [--tests 60]';
/** Every test that imports a file runs its tables: if so many let a mistake pass, more would hardly notice it. */
const TESTS_MAX = 30;
const FIRST_RUN_MS_MAX = 60_000;
/** A mistake may make a test wait for ever. */
const lateMs = (firstMs) => 10_000 + 5 * firstMs;

const root = fileURLToPath(new URL('..', import.meta.url));
const { files, count, seed, jobs, tests: testsMax } = readOptions();
// A build may replace the files while this goes on.
const codes = new Map(files.map((file) => [file, readFileSync(join(root, 'dist', file), 'utf8')]));
const found = [...codes].map(([file, code]) => ({ file, ...mistakesIn(code) }));
const places = found.flatMap(({ file, mistakes }) => mistakes.map((mistake) => ({ file, ...mistake })));
const chosen = choose(places, { count, seed });
const imports = new Imports(root);

const copies = Array.from({ length: Math.min(jobs, chosen.length) }, (_, number) => new BuiltCopy(root, number));
process.on('exit', () => {
  for (const copy of copies) copy.remove();
});
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130));

/** By test: whether it passes without a mistake, how long it takes, and which code it runs. */
const firstRuns = new Map();
const failing = new Set();
const survivors = [];
const waiting = chosen.values();
let done = 0;
await Promise.all(
  copies.map(async (copy) => {
    for (const mistake of waiting) report(mistake, await judge(copy, mistake));
  }),
);

const quiet = found.reduce((sum, one) => sum + one.quiet, 0);
console.log(
  `\n${done - survivors.length} of ${done} mistakes were noticed, of ${places.length} possible ones; seed ${seed}.`,
);
console.log(`Left out: ${quiet} in log lines, assertions and pauses of long work.`);
if (failing.size > 0) console.log(`These tests fail without a mistake and were left out: ${[...failing].join(', ')}.`);
if (survivors.length > 0) console.log(`\nNot noticed:\n${survivors.join('\n')}`);
process.exitCode = survivors.length > 0 ? 1 : 0;

/** Which test noticed the mistake, or how many ran the place without noticing. */
async function judge(copy, mistake) {
  let blind = 0;
  const tests = imports.testsOf([mistake.file]).filter(isUnit);
  for (const test of tests.slice(0, testsMax)) {
    if (blind === TESTS_MAX) break;
    if (!firstRuns.has(test)) firstRuns.set(test, copy.run(test, { msMax: FIRST_RUN_MS_MAX, coverage: true }));
    const first = await firstRuns.get(test);
    if (first.end !== 'passed') failing.add(test);
    if (first.end !== 'passed' || !hasRun(first.ranges.get(mistake.file) ?? [], mistake.start)) continue;
    const { end } = await copy.with(mistake.file, mistake, () => copy.run(test, { msMax: lateMs(first.ms) }));
    if (end !== 'passed') return { test, end };
    blind += 1;
  }
  return { blind };
}

/** V8 counts a range within another one where their counts differ: the smallest tells. */
function hasRun(processes, place) {
  return processes.some((ranges) => {
    const around = ranges.filter(({ startOffset, endOffset }) => startOffset <= place && place < endOffset);
    const sizeOf = ({ startOffset, endOffset }) => endOffset - startOffset;
    const nearest = around.reduce((least, range) => (sizeOf(range) <= sizeOf(least) ? range : least), around[0]);
    return (nearest?.count ?? 0) > 0;
  });
}

function report(mistake, { test, end, blind }) {
  done += 1;
  const name = `${placeOf(mistake)}  ${mistake.kind}: ${changeOf(mistake)}`;
  const by = end === 'late' ? `${test} did not end` : test;
  console.log(
    `[${done}/${chosen.length}] ${test === undefined ? 'NOT NOTICED' : 'noticed'}  ${name}  (${by ?? sawIt(blind)})`,
  );
  if (test === undefined) survivors.push(`  ${name}  (${sawIt(blind)})`);
}

function sawIt(blind) {
  return blind === 0 ? 'none of the nearest unit tests runs it' : `${blind} test files run it`;
}

function changeOf({ file, start, end, text }) {
  const short = (words) => words.replace(/\s+/g, ' ').replace(/^(.{60}).+$/, '$1…');
  return `\`${short(codes.get(file).slice(start, end))}\` → \`${short(text)}\``;
}

/** As an editor opens it. */
function placeOf({ file, start }) {
  const before = codes.get(file).slice(0, start).split('\n');
  const map = new SourceMap(JSON.parse(readFileSync(join(root, 'dist', `${file}.map`), 'utf8')));
  const { originalLine } = map.findEntry(before.length - 1, before.at(-1).length);
  return `${file.replace(/\.js$/, '.ts')}:${originalLine + 1}`;
}

function readOptions() {
  const { values, positionals } = parseWords();
  const numbers = Object.fromEntries(['count', 'seed', 'jobs', 'tests'].map((name) => [name, Number(values[name])]));
  for (const [name, number] of Object.entries(numbers))
    if (!Number.isSafeInteger(number) || number < 1)
      fail(`--${name} is '${values[name]}'; it takes whole numbers from 1`);
  if (values.changed && positionals.length > 0) fail('takes either --changed or names of files');
  const built = readdirSync(join(root, 'dist', 'src'), { recursive: true })
    .map((name) => `src/${name.split(sep).join('/')}`)
    .filter((name) => name.endsWith('.js'))
    .sort();
  const builtOf = (source) =>
    built.filter((file) => file === source.replace(/\.ts$/, '.js') || file.startsWith(`${source.replace(/\/$/, '')}/`));
  const unknown = positionals.find((source) => builtOf(source).length === 0);
  if (unknown !== undefined) fail(`'${unknown}' is no source; name files or folders as src/jobs/runs/retry.ts`);
  const sources = values.changed ? changedFiles(root) : positionals;
  const files = values.changed || sources.length > 0 ? [...new Set(sources.flatMap(builtOf))] : built;
  return { files, ...numbers };
}

function parseWords() {
  try {
    return parseArgs({
      allowPositionals: true,
      options: {
        changed: { type: 'boolean', default: false },
        count: { type: 'string', default: '20' },
        seed: { type: 'string', default: '1' },
        jobs: { type: 'string', default: String(Math.min(2, availableParallelism())) },
        // As many as `npm run check` runs: a mistake that only farther tests notice is noticed late.
        tests: { type: 'string', default: '60' },
      },
    });
  } catch (error) {
    return fail(error.message);
  }
}

function fail(message) {
  console.error(`test:mutants: ${message}\n${USAGE}`);
  process.exit(2);
}

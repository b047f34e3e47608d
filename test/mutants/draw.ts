/** Draws a seeded sample of mutations from the build. `scripts/mutations.mjs` defines the mutation operators. */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { SourceMap } from 'node:module';
import { literalChange, type SourceChange } from '../helpers/mutant-build.ts';
import { importScript } from '../runner/script.ts';
import { fail, type Options } from './options.ts';

export interface Mutation {
  readonly name: string;
  readonly change: SourceChange;
  /** The offset of the mutated code in the built file. */
  readonly start: number;
}

interface Candidate {
  readonly file: string;
  readonly code: string;
  /** `file:line` in the TypeScript source. */
  readonly location: string;
  readonly kind: string;
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

export async function drawMutations(options: Options): Promise<{ mutations: Mutation[]; summary: string }> {
  const { CONDITION_KINDS, choose, mutationsIn } = await importScript('../mutations');
  const { since, conditions, count, seed } = options;
  const added = since === undefined ? undefined : addedLines(since);
  const candidates: Candidate[] = [];
  let ignoredCount = 0;
  for (const file of await builtFiles(options)) {
    const source = sourceOf(file);
    if (added?.has(source) === false) continue;
    const code = readFileSync(`dist/src/${file}`, 'utf8');
    const map = new SourceMap(JSON.parse(readFileSync(`dist/src/${file}.map`, 'utf8')));
    const { mutations, ignored } = mutationsIn(code);
    ignoredCount += ignored;
    for (const mutation of mutations) {
      if (conditions && !CONDITION_KINDS.includes(mutation.kind)) continue;
      const before = code.slice(0, mutation.start).split('\n');
      const entry = map.findEntry(before.length - 1, before.at(-1)?.length ?? 0);
      const line = 'originalLine' in entry ? entry.originalLine + 1 : 0;
      if (added?.get(source)?.has(line) ?? true)
        candidates.push({ ...mutation, file, code, location: `${source}:${line}` });
    }
  }
  return {
    mutations: choose(candidates, { count, seed, isUniform: conditions }).map(mutationOf),
    summary: `Sampled from ${candidates.length} with seed ${seed}; ignored ${ignoredCount} in logging, assertions and batch sizes.`,
  };
}

function mutationOf({ file, code, location, kind, start, end, text }: Candidate): Mutation {
  const abbreviate = (snippet: string): string => snippet.replace(/\s+/g, ' ').replace(/^(.{60}).+$/, '$1…');
  const name = `${location}  ${kind}: \`${abbreviate(code.slice(start, end))}\` → \`${abbreviate(text)}\``;
  return { name, start, change: literalChange(file, code, code.slice(0, start) + text + code.slice(end)) };
}

/** Returns the selected files, relative to `dist/src`. */
async function builtFiles({ changed, names }: Options): Promise<string[]> {
  if (changed && names.length > 0) fail('--changed and file names cannot be used together');
  const built = readdirSync('dist/src', { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.js'));
  const isIn = (path: string, file: string): boolean => `${sourceOf(file)}/`.startsWith(path.replace(/\/?$/, '/'));
  const unknown = names.find((path) => !built.some((file) => isIn(path, file)));
  if (unknown !== undefined) fail(`'${unknown}' is not a source file or folder, such as src/jobs/runs/retry.ts`);
  const { changedFiles } = await importScript('../affected');
  const paths: string[] = changed ? changedFiles('.') : names.length > 0 ? names : ['src'];
  return built.filter((file) => paths.some((path) => isIn(path, file))).sort();
}

/** Returns the numbers of the added or changed lines of each tracked source file. */
function addedLines(commit: string): Map<string, Set<number>> {
  const args = ['diff-index', '--unified=0', '--find-renames', '--end-of-options', commit, '--', 'src'];
  const { status, stdout } = spawnSync('git', args, { encoding: 'utf8', maxBuffer: 2 ** 28 });
  if (status !== 0) fail(`--since is '${commit}'; expected a commit`);
  const files = new Map<string, Set<number>>();
  for (const diff of stdout.split(/^\+\+\+ b\//m).slice(1)) {
    const lines = [...diff.matchAll(/^@@ \S+ \+(\d+)(?:,(\d+))?/gm)].flatMap(([, first, count = 1]) =>
      Array.from({ length: Number(count) }, (_, index) => Number(first) + index),
    );
    files.set(diff.slice(0, diff.indexOf('\n')), new Set(lines));
  }
  return files;
}

function sourceOf(file: string): string {
  return `src/${file.replace(/\.js$/, '.ts')}`;
}

/** Stores results by part and cell in `bench/study/results/`, so that an interrupted study can resume. */
import { execFileSync } from 'node:child_process';
import { mkdir, readdir, readFile, rename, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { projectRoot } from '../../test/helpers/project-root.ts';
import { describeMachine, type Machine } from '../machine.ts';

export interface StoredResult {
  readonly key: string;
  readonly version: string;
  /** The last commit that changed `src`. */
  readonly commit: string;
  readonly date: string;
  readonly machine: string;
  readonly result?: unknown;
  /** Why there is no result. */
  readonly error?: string;
}

export const MACHINE = machineName(describeMachine());

export function machineName({ cpu, cores, node }: Machine): string {
  return `${cpu}, ${cores} cores, Node ${node.slice(1)}`;
}

/** Uncommitted changes in `src` count as a separate version. */
export function sourceCommit(): string {
  const git = (...args: readonly string[]) =>
    execFileSync('git', ['-C', projectRoot(), ...args], { encoding: 'utf8' }).trim();
  const commit = git('log', '-1', '--format=%h', '--abbrev=8', '--', 'src');
  return git('status', '--porcelain', '--', 'src') === '' ? commit : `${commit} with changes`;
}

export async function readResults(part: string): Promise<readonly StoredResult[]> {
  const text = await readFile(fileOf(part), 'utf8').catch(() => '[]');
  return JSON.parse(text) as readonly StoredResult[];
}

/** By part. */
export async function readAllResults(): Promise<ReadonlyMap<string, readonly StoredResult[]>> {
  const parts = (await readdir(FOLDER)).filter((file) => file.endsWith('.json')).map((file) => basename(file, '.json'));
  return new Map(await Promise.all(parts.map(async (part) => [part, await readResults(part)] as const)));
}

export async function saveResult(part: string, result: StoredResult): Promise<void> {
  const results = withResult(await readResults(part), result);
  const file = fileOf(part);
  await mkdir(FOLDER, { recursive: true });
  await writeFile(`${file}.new`, `${JSON.stringify(results, null, 2)}\n`);
  await rename(`${file}.new`, file);
}

/** Replaces the cell's earlier result. A success also drops results of other sources or machines, so that none are mixed. */
export function withResult(stored: readonly StoredResult[], result: StoredResult): readonly StoredResult[] {
  const isComparable = ({ commit, machine }: StoredResult) => commit === result.commit && machine === result.machine;
  const kept = result.error === undefined ? stored.filter(isComparable) : stored;
  return [...kept.filter(({ key }) => key !== result.key), result];
}

const FOLDER = join(projectRoot(), 'bench', 'study', 'results');

function fileOf(part: string): string {
  return join(FOLDER, `${part}.json`);
}

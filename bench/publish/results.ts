/** Stores benchmark reports in `bench/results/`, from which the published figures are generated. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from '../../test/helpers/project-root.ts';
import type { Figure, Measure } from '../figure.ts';
import { versionOf } from '../machine.ts';
import type { Report } from '../report.ts';

/** The values of `--save`. */
export const RESULT_NAMES = [
  'lateness',
  'dkron',
  'queues',
  'schedules',
  'stored-schedules',
  'celery',
  'delayed',
  'etcd',
  'failover',
  'jobs',
  'payloads',
  'slow-disk',
  'patterns',
  'patterns-slow-disk',
] as const;
export type ResultName = (typeof RESULT_NAMES)[number];

export interface Result extends Report {
  readonly command: string;
  readonly isPackage: boolean;
  readonly baselineVersion: string | null;
}

export type Results = Readonly<Partial<Record<ResultName, Result>>>;

/** Omits this machine's paths. */
export function saveResult(name: ResultName, report: Report, args: readonly string[]): void {
  const { baselineDirectory } = report.scale;
  const words = args.flatMap((arg) => arg.split(/(?<=^--[\w-]+)=/));
  const shown = words.map((word, at) => (/^--(baseline|prepared|out)$/.test(words[at - 1] ?? '') ? 'DIR' : word));
  const result: Result = {
    command: `npm run bench -- ${shown.join(' ')}`,
    isPackage: 'CARILLON_BENCH_PROGRAM' in process.env,
    baselineVersion: baselineDirectory && versionOf(baselineDirectory),
    ...report,
    scale: { ...report.scale, baselineDirectory: null, preparedDirectory: null },
  };
  writeFileSync(fileOf(name), `${JSON.stringify(result)}\n`);
}

export function readResults(): Results {
  const stored = RESULT_NAMES.filter((name) => existsSync(fileOf(name)));
  return Object.fromEntries(stored.map((name) => [name, JSON.parse(readFileSync(fileOf(name), 'utf8'))]));
}

export function figuresOf({ sections }: Result): Figure[] {
  return sections.flatMap(({ figures }) => figures);
}

export function figureOf(result: Result, label: string): Figure | undefined {
  return figuresOf(result).find((figure) => figure.label === label);
}

export function measured(result: Result, label: string, measure: Measure): number {
  const value = figureOf(result, label)?.measures[measure];
  if (value === undefined) throw new Error(`the result of "${result.command}" has no ${measure} for "${label}"`);
  return value;
}

export function originOf({ machine: { carillon, cpu, cores, node } }: Result): string {
  return `Carillon ${carillon} on ${cores} cores (${cpu}) with Node.js ${node.slice(1)}`;
}

function fileOf(name: ResultName): string {
  return join(projectRoot(), 'bench', 'results', `${name}.json`);
}

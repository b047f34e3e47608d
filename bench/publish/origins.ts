/** Figures are comparable only if they come from one version and one machine. */
import { machineName, type StoredResult } from '../study/results.ts';
import type { Results } from './results.ts';

/** Throws unless all benchmarks and all parts of the study share their version and machine. */
export function requireOneOrigin(results: Results, study: ReadonlyMap<string, readonly StoredResult[]>): void {
  const origins = [
    ...Object.entries(results).map(([name, { machine }]) => [name, `${machine.carillon} on ${machineName(machine)}`]),
    ...[...study].flatMap(([part, stored]) =>
      stored.map(({ version, machine }) => [`study ${part}`, `${version} on ${machine}`]),
    ),
  ];
  if (new Set(origins.map(([, origin]) => origin)).size <= 1) return;
  const lines = new Set(origins.map(([name, origin]) => `${name}: ${origin}`));
  throw new Error(`the results are not of one version and machine:\n${[...lines].join('\n')}`);
}

/** Fills the marked passages of the pages from the stored results. */
import { PASSAGES } from './passages.ts';
import { machineOf, originOf, type Results, SUPPLEMENTS } from './results.ts';

export const PAGES: readonly string[] = ['README.md', 'bench/README.md'];

/** The white space after the first marker is repeated before the second. */
const MARKED = /(<!-- generated: ([\w-]+) -->(\s*)).*?<!-- end -->/gs;

/** A passage stays as it is until all of its results exist. */
export function fillPage(page: string, results: Results): string {
  const versions = Object.entries(results).flatMap(([name, { machine }]) =>
    SUPPLEMENTS.some((supplement) => supplement === name) ? [] : machine.carillon,
  );
  if (new Set(versions).size > 1 || new Set(Object.values(results).map(machineOf)).size > 1) {
    const origins = Object.entries(results).map(([name, result]) => `${name}: ${originOf(result)}`);
    throw new Error(`the results are not of one version and machine:\n${origins.join('\n')}`);
  }
  return page.replaceAll(MARKED, (unchanged, start: string, name: string, space: string) => {
    const passage = PASSAGES[name];
    if (passage === undefined) throw new Error(`unknown passage: ${name}`);
    const inputs = passage.from.flatMap((result) => results[result] ?? []);
    if (inputs.length < passage.from.length) return unchanged;
    const supplement = passage.supplement && results[passage.supplement];
    if (supplement !== undefined) inputs.push(supplement);
    return `${start}${passage.write(...inputs)}${space}<!-- end -->`;
  });
}

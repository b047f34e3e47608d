/** Fills the marked passages of the pages from the stored results. */
import { PASSAGES } from './passages.ts';
import type { Results } from './results.ts';

export const PAGES: readonly string[] = ['README.md', 'bench/README.md'];

/** The white space after the first marker is repeated before the second. */
const MARKED = /(<!-- generated: ([\w-]+) -->(\s*)).*?<!-- end -->/gs;

/** A passage stays as it is until all of its results exist. */
export function fillPage(page: string, results: Results): string {
  return page.replaceAll(MARKED, (unchanged, start: string, name: string, space: string) => {
    const passage = PASSAGES[name];
    if (passage === undefined) throw new Error(`unknown passage: ${name}`);
    const inputs = passage.from.flatMap((result) => results[result] ?? []);
    if (inputs.length < passage.from.length) return unchanged;
    return `${start}${passage.write(...inputs)}${space}<!-- end -->`;
  });
}

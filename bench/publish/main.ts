/** Part of `npm run bench:publish`: fills the pages from the stored results, and draws the charts from their tables. */
import { readFile, writeFile } from 'node:fs/promises';
import { plot } from '../study/plot.ts';
import { readAllResults } from '../study/results.ts';
import { chartOf, chartsIn } from './charts.ts';
import { requireOneOrigin } from './origins.ts';
import { fillPage, PAGES } from './pages.ts';
import { readResults } from './results.ts';

// `npm run bench:charts` leaves the pages as they are.
if (!process.argv.includes('--charts-only')) {
  const results = readResults();
  requireOneOrigin(results, await readAllResults());
  for (const path of PAGES) await writeFile(path, fillPage(await readFile(path, 'utf8'), results));
}
for (const { title, file, bars } of chartsIn(await readFile('bench/README.md', 'utf8')))
  await writeFile(`bench/${file}`, await plot(chartOf(title, bars)));

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { formatNumber } from '../../../bench/markdown.ts';
import { readSpeed } from '../../../bench/study/speed.ts';
import { projectRoot } from '../../helpers/project-root.ts';

const page = async (path: string) => (await readFile(join(projectRoot(), path), 'utf8')).replaceAll(/\s+/g, ' ');

test("the READMEs and the report quote the dkron benchmark's stored throughput, and the same ratio", async () => {
  const { sides, timesDkron } = await readSpeed();
  const [carillon, dkron] = sides.map(({ perSecond }) => formatNumber(perSecond));

  assert.ok((await page('README.md')).includes(`${carillon} shell jobs a second`));
  assert.ok((await page('bench/README.md')).includes(`| ${carillon}/s | ${dkron}/s |`));
  assert.ok((await page('bench/REPORT.md')).includes(`**${carillon}** | **${dkron}**`));
  for (const path of ['README.md', 'bench/README.md', 'bench/REPORT.md'])
    assert.ok((await page(path)).includes(`${timesDkron.toFixed(1)} times as many`), path);
});

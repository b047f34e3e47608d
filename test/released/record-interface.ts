/** Writes the interface table and the row defaults of `LATEST_RELEASE`, from a build of that release. */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { releasedBuild } from '../helpers/released-build.ts';
import { interfaceOf, RELEASED_FOLDER, rowDefaultsOf } from './interface-table.ts';

const build = await releasedBuild();
const tables = { 'promises.json': await interfaceOf(build), 'defaults.json': await rowDefaultsOf(build) };
await mkdir(RELEASED_FOLDER, { recursive: true });
for (const [file, table] of Object.entries(tables))
  await writeFile(join(RELEASED_FOLDER, file), `${JSON.stringify(table, null, 2)}\n`);

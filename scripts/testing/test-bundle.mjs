// Bundles the build as the packages do. Test nodes start from the bundle, which takes half the CPU time of loading the modules.
import { createHash } from 'node:crypto';
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';

const FOLDER = '.build/bundle';
const STAMP = `${FOLDER}/built`;
const SCHEMAS = 'dist/test/helpers/response-schema.js';
const STARTER = `starter-${process.platform}-${process.arch}`;

/** Returns the path of the bundle's `main.js`. */
export async function buildTestBundle() {
  const digest = digestInputs();
  if (!existsSync(STAMP) || readFileSync(STAMP, 'utf8') !== digest) {
    const { bundle, LEVEL_FILE } = await import('../bundle.mjs');
    rmSync(FOLDER, { recursive: true, force: true });
    await bundle(FOLDER);
    cpSync(levelAddon(), `${FOLDER}/${LEVEL_FILE}`);
    const starter = `dist/src/executors/shell/${STARTER}`;
    if (existsSync(starter)) cpSync(starter, `${FOLDER}/${STARTER}`);
    const { RESPONSE_SCHEMAS } = await import(`../../${SCHEMAS}`);
    writeFileSync(`${FOLDER}/response-schemas.json`, JSON.stringify(RESPONSE_SCHEMAS));
    writeFileSync(STAMP, digest);
  }
  return resolve(FOLDER, 'main.js');
}

/** The native library that classic-level would choose on this machine. */
function levelAddon() {
  const folder = resolve('node_modules/classic-level');
  return createRequire(`${folder}/`)('node-gyp-build').path(folder);
}

function digestInputs() {
  const built = readdirSync('dist/src', { recursive: true })
    .filter((file) => file.endsWith('.js') || file.endsWith(STARTER))
    .map((file) => join('dist/src', file));
  const hash = createHash('sha256');
  for (const file of [...built.sort(), SCHEMAS, 'package-lock.json', 'scripts/bundle.mjs'])
    hash.update(`${file}\n`).update(readFileSync(file));
  return hash.digest('hex');
}

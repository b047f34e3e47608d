// Verifies and unpacks the archive of replayers, which `replayers.mjs` builds. Paths are relative to the repository's root.
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';

export const ARCHIVE = 'replayers/replayers.tar.gz';
export const MANIFEST = 'replayers/manifest.json';
export const UNPACKED = 'dist/replayers';
const TAR_BLOCK_BYTES = 512;

/** Exits the process unless the archive matches the manifest. */
export function unpackReplayers() {
  const files = verifiedFiles();
  mkdirSync(UNPACKED, { recursive: true });
  for (const [name, content] of files) {
    const path = `${UNPACKED}/${name}`;
    // A running program may be loading an intact file.
    if (!existsSync(path) || !readFileSync(path).equals(content)) writeFileSync(path, content);
  }
}

/** Returns the pinned replayers by file name. Exits the process unless they match the manifest. */
export function verifiedFiles() {
  try {
    const files = readTar(gunzipSync(readFileSync(ARCHIVE)));
    const pinned = Object.entries(readManifest()).filter(([, { sha256 }]) => sha256 !== undefined);
    return new Map(pinned.map(([name, { sha256 }]) => [`${name}.js`, verified(files, `${name}.js`, sha256)]));
  } catch (error) {
    console.error(`cannot use ${ARCHIVE}: ${error.message}\nRestore it with: git checkout HEAD -- replayers`);
    process.exit(1);
  }
}

export function readManifest() {
  return JSON.parse(readFileSync(MANIFEST, 'utf8'));
}

/** Each file has its own checksum, because the archive's bytes depend on the versions of tar and gzip. */
export function checksumOf(content) {
  return createHash('sha256').update(content).digest('hex');
}

function verified(files, name, expected) {
  const content = files.get(name);
  if (content === undefined) throw new Error(`it lacks ${name}`);
  const actual = checksumOf(content);
  if (actual !== expected) throw new Error(`${name} has checksum ${actual}, but ${MANIFEST} requires ${expected}`);
  return content;
}

/** Reads a flat ustar archive in memory, so that nothing is written before it is verified. */
function readTar(tar) {
  const files = new Map();
  for (let rest = tar; rest[0] > 0;) {
    const [name] = rest.toString('utf8', 0, 100).split('\0');
    const size = Number.parseInt(rest.toString('utf8', 124, 136), 8);
    if (!(size >= 0)) throw new Error('it is not a tar archive');
    files.set(name, rest.subarray(TAR_BLOCK_BYTES, TAR_BLOCK_BYTES + size));
    rest = rest.subarray((1 + Math.ceil(size / TAR_BLOCK_BYTES)) * TAR_BLOCK_BYTES);
  }
  return files;
}

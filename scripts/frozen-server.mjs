// Verifies and unpacks the frozen format-1 server, which `freeze.mjs` builds. Paths are relative to the repository's root.
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';

export const ARCHIVE = 'format-1/server.tar.gz';
export const MANIFEST = 'format-1/manifest.json';
export const UNPACKED = 'dist/format-1';
const TAR_BLOCK_BYTES = 512;

export function unpackFrozenServer() {
  const files = verifiedFiles();
  // Running nodes load these files on demand, so leave an intact copy alone.
  if (existsSync(UNPACKED) && checksumOf(readFolder(UNPACKED)) === checksumOf(files)) return;
  rmSync(UNPACKED, { recursive: true, force: true });
  mkdirSync(UNPACKED, { recursive: true });
  for (const [name, content] of files) writeFileSync(`${UNPACKED}/${name}`, content);
}

/** Returns the archive's files by name. Exits the process unless they match the manifest. */
export function verifiedFiles() {
  try {
    const files = readTar(gunzipSync(readFileSync(ARCHIVE)));
    const [actual, expected] = [checksumOf(files), readManifest().sha256];
    if (actual !== expected) throw new Error(`its checksum is ${actual}, but ${MANIFEST} requires ${expected}`);
    return files;
  } catch (error) {
    console.error(`cannot use ${ARCHIVE}: ${error.message}\nRestore it with: git checkout HEAD -- format-1`);
    process.exit(1);
  }
}

export function readManifest() {
  return JSON.parse(readFileSync(MANIFEST, 'utf8'));
}

/**
 * Equals `sha256sum * | sha256sum` in the C locale. It covers the files rather than the archive, whose bytes depend on the
 * versions of tar and gzip.
 */
export function checksumOf(files) {
  const sha256 = (content) => createHash('sha256').update(content).digest('hex');
  const lines = [...files.keys()].sort().map((name) => `${sha256(files.get(name))}  ${name}\n`);
  return sha256(lines.join(''));
}

export function readFolder(folder) {
  return new Map(readdirSync(folder).map((name) => [name, readFileSync(`${folder}/${name}`)]));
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

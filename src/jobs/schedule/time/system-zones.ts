/**
 * Loads time zones from the system's tzdata if it is newer than Node's built-in data. Governments change time zone
 * rules more often than people upgrade Node, while `apt upgrade` keeps tzdata current.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { cachedTables, canonicalZone, createIntlZones } from './intl-zones.ts';
import { parseTzif } from './tzif.ts';
import { isNewerData, type Zones } from './zone.ts';

/** `TZDIR` is the standard override for the zoneinfo directory. */
export function openZones(directory = process.env['TZDIR'] || '/usr/share/zoneinfo'): Zones {
  const builtIn = createIntlZones();
  const version = versionIn(directory);
  if (version === undefined || !isNewerData(version, builtIn.version)) return builtIn;
  // Read all files now (1 MB, about 20 ms), because they may be replaced while the node is running.
  const files = readFiles(directory);
  const names = new Map([...files.keys()].map((name) => [name.toLowerCase(), name]));
  const renamed = new Map<string | undefined, string>();
  /** Maps aliases to one name per zone. Node uses obsolete names for some zones, and those files may be missing. */
  const nameOf = (zone: string): string | undefined => {
    const name = canonicalZone(zone);
    // New zones exist only in the files.
    if (name === undefined) return names.get(zone.toLowerCase());
    if (files.has(name)) return name;
    if (renamed.size === 0) for (const known of files.keys()) renamed.set(canonicalZone(known), known);
    return renamed.get(name) ?? name;
  };
  return {
    version,
    source: directory,
    names: [...new Set([...builtIn.names, ...[...files.keys()].filter((name) => name.includes('/'))])],
    table: cachedTables(nameOf, (name) => parseTzif(name, files.get(name) ?? EMPTY) ?? builtIn.table(name)),
  };
}

const EMPTY = new Uint8Array();

/** Debian and Alpine have the first file; macOS and FreeBSD have the second. */
const VERSION_FILES = ['tzdata.zi', '+VERSION'];

function versionIn(directory: string): string | undefined {
  for (const file of VERSION_FILES) {
    const [version] = /\b\d{4}[a-z]\b/.exec(readText(join(directory, file)).slice(0, 100)) ?? [];
    if (version !== undefined) return version;
  }
  return undefined;
}

function readText(path: string): string {
  return Buffer.from(readBytes(path) ?? EMPTY).toString('latin1');
}

/** Returns undefined if the file is missing or unreadable, in which case Node's data is used. */
function readBytes(path: string): Uint8Array | undefined {
  try {
    return readFileSync(path);
  } catch {
    return undefined;
  }
}

/** Returns the files by zone name. Skips `posix` (duplicates) and `right` (with leap seconds). */
function readFiles(directory: string): ReadonlyMap<string, Uint8Array> {
  const files = new Map<string, Uint8Array>();
  const read = (folder: string): void => {
    for (const entry of readdirSync(join(directory, folder), { withFileTypes: true })) {
      if (!/^[A-Z][A-Za-z0-9_+-]*$/.test(entry.name)) continue;
      const name = folder === '' ? entry.name : `${folder}/${entry.name}`;
      if (entry.isDirectory()) {
        read(name);
        continue;
      }
      const bytes = readBytes(join(directory, name));
      if (bytes !== undefined) files.set(name, bytes);
    }
  };
  read('');
  return files;
}

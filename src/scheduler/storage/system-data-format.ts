/** Recognises a data directory in format 1 from its marker files, without opening it. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { CodedError } from '../../base/errors.ts';
import { FORMAT_2_FILE, isFormat2, POINTER_FILE } from './state-names.ts';

/** `dataDir` is empty for a temporary directory. A directory without a log has no format yet. */
export function isFormat1Directory(dataDir: string): boolean {
  if (dataDir === '' || !existsSync(join(dataDir, 'log.journal'))) return false;
  if (statSync(join(dataDir, FORMAT_2_FILE), { throwIfNoEntry: false })?.size) return false;
  const pointer = join(dataDir, POINTER_FILE);
  return !existsSync(pointer) || !isFormat2(readFileSync(pointer));
}

export function format1Error(directory: string): CodedError {
  return new CodedError('directory-unusable', `${directory} is in data format 1: first run carillon migrate on it`);
}

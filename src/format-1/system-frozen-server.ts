/** Loads the frozen server, and decides which data directories need it. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { CodedError } from '../base/errors.ts';
import { packageFile } from '../base/process/system-package.ts';
import { FORMAT_2_FILE, isFormat2, POINTER_FILE } from '../scheduler/storage/state-names.ts';
import type { FrozenServer } from './contract.ts';

/** Tests turn it off to create data in format 1, and to test the frozen server. */
export const IS_FORMAT_2_ENABLED: boolean = process.env['CARILLON_TEST_FORMAT_2'] !== '0';

/** `dataDir` is empty for a temporary directory. A directory without a log has no format yet. */
export function needsFrozenServer(dataDir: string): boolean {
  if (!IS_FORMAT_2_ENABLED) return true;
  if (dataDir === '' || !existsSync(join(dataDir, 'log.journal'))) return false;
  if (statSync(join(dataDir, FORMAT_2_FILE), { throwIfNoEntry: false })?.size) return false;
  const pointer = join(dataDir, POINTER_FILE);
  return !existsSync(pointer) || !isFormat2(readFileSync(pointer));
}

/** Loads the frozen server and calls `use`. Errors get this program's `CodedError` class. */
export async function withFrozenServer<Result>(use: (server: FrozenServer) => Promise<Result>): Promise<Result> {
  const server = (await import(pathToFileURL(packageFile('dist/format-1/server.js')).href)) as FrozenServer;
  try {
    return await use(server);
  } catch (error) {
    if (!(error instanceof Error) || error.name !== 'CodedError') throw error;
    throw new CodedError((error as CodedError).code, error.message, { cause: error });
  }
}

/** Another build of Carillon, to compare with in the same run. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Scale } from './scale.ts';

export interface Baseline {
  /** The command that starts a node. */
  readonly program: readonly string[];
  /** The path of its client library. */
  readonly library: string;
}

export function findBaseline({ baselineDirectory: directory }: Scale): Baseline | undefined {
  return directory === null ? undefined : baselineIn(directory);
}

export function baselineIn(directory: string): Baseline {
  const library = join(directory, 'dist/src/client/connect.js');
  if (!existsSync(library)) throw new Error(`--baseline ${directory} is not a built checkout`);
  const packaged = process.env['CARILLON_BENCH_BASELINE_PROGRAM'];
  const program =
    packaged === undefined ? [process.execPath, join(directory, 'dist/src/main.js')] : [resolve(packaged)];
  return { program, library };
}

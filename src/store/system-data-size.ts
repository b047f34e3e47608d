import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Metrics } from '../base/telemetry.ts';

/** The large parts of a data directory, and their folder names. */
const PARTS: readonly (readonly [part: string, folder: RegExp])[] = [
  ['log', /^log\.journal$/],
  ['state', /^state(-.*)?$/],
  ['output', /^output$/],
  ['results', /^node$/],
];
/** The minimum time between measurements, since a large state has thousands of files. */
const INTERVAL_MS = 60_000;

/** Measures the size of each part of a data directory in the background, and publishes it as a metric. */
export class DataSize {
  readonly #directory: string;
  readonly #metrics: Pick<Metrics, 'gauge'>;
  #measuredMs = Number.NEGATIVE_INFINITY;

  constructor(directory: string, metrics: Pick<Metrics, 'gauge'>) {
    this.#directory = directory;
    this.#metrics = metrics;
  }

  look(): void {
    if (performance.now() - this.#measuredMs < INTERVAL_MS) return;
    this.#measuredMs = performance.now();
    // Keep the last measurement. A failing disk stops the node on its next write.
    this.measure().catch(() => {});
  }

  async measure(): Promise<void> {
    const folders = await readdir(this.#directory);
    for (const [part, name] of PARTS) {
      let bytes = 0;
      const own = folders.filter((folder) => name.test(folder));
      for (const folder of own) bytes += await sizeOf(join(this.#directory, folder));
      if (own.length > 0) this.#metrics.gauge('carillon_data_bytes', bytes, { part });
    }
  }
}

async function sizeOf(folder: string): Promise<number> {
  let bytes = 0;
  // LevelDB and the log may delete files during the scan.
  for (const file of await readdir(folder)) bytes += (await stat(join(folder, file)).catch(() => null))?.size ?? 0;
  return bytes;
}

/** Follows a scan to its end, and saves the runs as a file. Nothing is saved unless the scan is complete. */

import type { FoundRuns } from '../../src/api/selection/schemas.ts';
import { MINUTE_MS } from '../../src/base/time-units.ts';
import { type ExportOptions, RunExport } from '../../src/jobs/runs/run-export.ts';
import { omissionsText } from '../../src/jobs/runs/search-progress.ts';
import { joinWarnings } from '../../src/jobs/warning.ts';
import { ApiError, fetchJson, isOutcomeUnknown, query, type Reply } from '../api/client.ts';
import { saveBlob } from '../api/download.ts';
import { Spool } from '../api/spool.ts';
import type { Selector } from './selector.ts';

interface ExportRequest extends ExportOptions {
  readonly selector: Selector;
  readonly signal: AbortSignal;
  readonly onProgress: (runs: number) => void;
}

const TYPES = { csv: 'text/csv', jsonl: 'application/jsonl' };
/** About half a minute, which is enough for a failover or a restart. */
const ATTEMPTS_MAX = 30;
const RETRY_MS = 1_000;
const REQUEST_MS_MAX = 30_000;
/** The browser does not report when it has copied the file. */
const SAVING_MS = 10 * MINUTE_MS;

/** Returns the warnings about what the file lacks. */
export async function exportRuns({ selector, signal, onProgress, ...options }: ExportRequest): Promise<string[]> {
  const [file, spool] = [new RunExport(options), new Spool()];
  const warnings = new Set<string>();
  const unsearched = { items: [], next: null, scanned: 0, total: null, skipped_payloads: 0, partial_outputs: 0 };
  try {
    for (let cursor: string | null = ''; cursor !== null;) {
      const { body, warnings: ofPage = [] } = await fetchPage(query({ ...selector, ...file.query, cursor }), signal);
      const page: FoundRuns = JSON.parse(body);
      await spool.write(file.write(body));
      warnings.add(joinWarnings(ofPage));
      unsearched.skipped_payloads += page.skipped_payloads ?? 0;
      unsearched.partial_outputs += page.partial_outputs ?? 0;
      onProgress(file.runs);
      cursor = page.next;
    }
    const blob = await spool.toBlob(TYPES[options.format]);
    signal.throwIfAborted();
    const name = ['runs', selector['job'], new Date().toISOString().slice(0, 10)].filter(Boolean).join('-');
    saveBlob(blob, `${name}.${options.format}`);
  } catch (error) {
    spool.discard();
    throw error;
  }
  setTimeout(() => spool.discard(), SAVING_MS);
  return [...warnings, omissionsText(unsearched), ...file.warnings()].flatMap((warning) => warning || []);
}

async function fetchPage(fields: string, stop: AbortSignal): Promise<Reply<string>> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      const signal = AbortSignal.any([stop, AbortSignal.timeout(REQUEST_MS_MAX)]);
      return await fetchJson<string>(`/v1/runs/find${fields}`, { signal, parse: String });
    } catch (error) {
      const isTemporary = isOutcomeUnknown(error) || (error instanceof ApiError && error.code === 'overloaded');
      if (!isTemporary || stop.aborted || attempt === ATTEMPTS_MAX) throw error;
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }
}

/** Reads a container's report file. The engine serves files as tar archives, even after the container has exited. */
import { readReport, reportedProgress } from '../../report-text.ts';
import type { ClientContext } from '../common/client-context.ts';
import type { ContainerEngine } from './system-container-engine.ts';

const POLL_MS = 5_000;
/** Inside the container. */
export const REPORT_DIRECTORY = '/tmp';
export const BLOCK_BYTES = 512;

/** Named after the execution, because several containers may share a volume there. */
export function reportPath(execution: string): string {
  return `${REPORT_DIRECTORY}/carillon-${execution}`;
}

/** Returns an empty string if there is no report or it was on an in-memory file system. */
export async function reportIn(engine: ContainerEngine, id: string, execution: string): Promise<string> {
  const path = encodeURIComponent(reportPath(execution));
  const { status, body } = await engine.ask('GET', `/containers/${id}/archive?path=${path}`);
  return status === 200 ? firstFile(Buffer.from(body)) : '';
}

/** Polls the report for progress until `end` is called. */
export function followProgress(
  engine: ContainerEngine,
  id: string,
  { execution, progress }: Pick<ClientContext, 'execution' | 'progress'>,
): { readonly end: () => void } {
  let isPolling = false;
  const poll = async (): Promise<void> => {
    // Do not overlap requests to a slow engine.
    if (isPolling) return;
    isPolling = true;
    try {
      const found = reportedProgress(readReport(await reportIn(engine, id, execution)));
      if (found !== null) progress(found.percent, found.text);
    } catch {
      // If the engine is unreachable, the wait for the container reports that.
    } finally {
      isPolling = false;
    }
  };
  const timer = setInterval(() => void poll(), POLL_MS);
  return { end: () => clearInterval(timer) };
}

/**
 * Returns the first regular file, skipping extended headers:
 * https://pubs.opengroup.org/onlinepubs/9699919799/utilities/pax.html
 */
export function firstFile(archive: Buffer): string {
  for (let at = 0; at + BLOCK_BYTES <= archive.length; ) {
    const size = Number.parseInt(archive.toString('latin1', at + 124, at + 136), 8) || 0;
    const kind = archive.toString('latin1', at + 156, at + 157);
    const from = at + BLOCK_BYTES;
    if (kind === '0' || kind === '\0') return archive.toString('utf8', from, from + size);
    at = from + Math.ceil(size / BLOCK_BYTES) * BLOCK_BYTES;
  }
  return '';
}

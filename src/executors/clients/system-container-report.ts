/** The report of a container. The engine gives files of containers as tar archives, also after their end. */
import { readReport, reportedProgress } from '../report-text.ts';
import type { ClientContext } from './client-call.worker.ts';
import type { ContainerEngine } from './system-container-engine.ts';

const LOOK_MS = 5_000;
/** Of the container. */
export const REPORT_DIRECTORY = '/tmp';
export const BLOCK_BYTES = 512;

/** Its name is that of the attempt, since several containers may have one volume there. */
export function reportPath(execution: string): string {
  return `${REPORT_DIRECTORY}/carillon-${execution}`;
}

/** '': there is none, or the container had it in memory only. */
export async function reportIn(engine: ContainerEngine, id: string, execution: string): Promise<string> {
  const path = encodeURIComponent(reportPath(execution));
  const { status, body } = await engine.ask('GET', `/containers/${id}/archive?path=${path}`);
  return status === 200 ? firstFile(Buffer.from(body)) : '';
}

/** Tells the progress until it is ended. */
export function followProgress(
  engine: ContainerEngine,
  id: string,
  { execution, progress }: Pick<ClientContext, 'execution' | 'progress'>,
): { readonly end: () => void } {
  let isLooking = false;
  const look = async (): Promise<void> => {
    // The engine may be slow.
    if (isLooking) return;
    isLooking = true;
    try {
      const found = reportedProgress(readReport(await reportIn(engine, id, execution)));
      if (found !== null) progress(found.percent, found.text);
    } catch {
      // The engine may be away, which the wait for the end tells.
    } finally {
      isLooking = false;
    }
  };
  const timer = setInterval(() => void look(), LOOK_MS);
  return { end: () => clearInterval(timer) };
}

/** Blocks before it may have more of its attributes: https://pubs.opengroup.org/onlinepubs/9699919799/utilities/pax.html */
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

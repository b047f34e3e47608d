/** Reads the file in which a container reports progress and results. The engine serves it as tar, even after exit. */

import { posix } from 'node:path';
import { readReport, reportedProgress } from '../../report-text.ts';
import type { ClientContext } from '../common/client-context.ts';
import { type ContainerEngine, messageIn } from './system-container-engine.ts';

const POLL_MS = 5_000;
/** The directory of the report file inside the container. */
export const REPORT_DIRECTORY = '/tmp';
const BLOCK_BYTES = 512;

/** Named after the attempt, because several containers may share a volume there. */
export function reportPath(execution: string): string {
  return `${REPORT_DIRECTORY}/carillon-${execution}`;
}

/** Returns an empty string if there is no report or it was on an in-memory file system. */
export async function reportIn(engine: ContainerEngine, id: string, execution: string): Promise<string> {
  const path = encodeURIComponent(reportPath(execution));
  const { status, body } = await engine.ask('GET', `/containers/${id}/archive?path=${path}`);
  return status === 200 ? firstFile(Buffer.from(body)) : '';
}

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

/** Skips extended headers: https://pubs.opengroup.org/onlinepubs/9699919799/utilities/pax.html */
function firstFile(archive: Buffer): string {
  for (let at = 0; at + BLOCK_BYTES <= archive.length;) {
    const size = Number.parseInt(archive.toString('latin1', at + 124, at + 136), 8) || 0;
    const kind = archive.toString('latin1', at + 156, at + 157);
    const from = at + BLOCK_BYTES;
    if (kind === '0' || kind === '\0') return archive.toString('utf8', from, from + size);
    at = from + Math.ceil(size / BLOCK_BYTES) * BLOCK_BYTES;
  }
  return '';
}

const WORLD_WRITABLE = 0o002;

/**
 * Makes `$CARILLON_REPORT` writable in images that have no `/tmp`, or one that only its owner may write to. Call between
 * create and start. If the engine refuses, the job still runs: most jobs never report.
 */
export async function prepareReport(
  engine: ContainerEngine,
  id: string,
  volumes: readonly string[],
  { execution, log }: Pick<ClientContext, 'execution' | 'log'>,
): Promise<void> {
  // A volume outlives the container, so nothing may be added to it.
  if (volumes.some((volume) => posix.resolve('/', volume.split(':')[1] ?? '') === REPORT_DIRECTORY)) return;
  const stat = await engine.open('HEAD', `/containers/${id}/archive?path=${REPORT_DIRECTORY}`);
  stat.resume();
  const isMissing = stat.statusCode === 404;
  if (!isMissing && !isRestricted(String(stat.headers['x-docker-container-path-stat'] ?? ''))) return;
  const archive = isMissing ? emptyEntry(`${REPORT_DIRECTORY}/`, 0o1777) : emptyEntry(reportPath(execution), 0o666);
  const { status, body } = await engine.ask('PUT', `/containers/${id}/archive?path=/`, archive);
  if (status !== 200) log(`carillon: $CARILLON_REPORT may not be writable: ${messageIn(body) ?? `status ${status}`}`);
}

/** The header is JSON in base64. False if it has no mode. */
function isRestricted(statHeader: string): boolean {
  const mode = /"mode":\s*(\d+)/.exec(Buffer.from(statHeader, 'base64').toString())?.[1];
  return mode !== undefined && (Number(mode) & WORLD_WRITABLE) === 0;
}

/** A tar archive with one empty file, or a directory if the path ends with a slash, owned by root. */
function emptyEntry(path: string, mode: number): Buffer {
  // One header block; two zero blocks end the archive.
  const archive = Buffer.alloc(3 * BLOCK_BYTES);
  const writeOctal = (value: number, offset: number, digits: number): number =>
    archive.write(`${value.toString(8).padStart(digits, '0')}\0`, offset);
  archive.write(path.slice(1), 0, 100);
  writeOctal(mode, 100, 7);
  writeOctal(0, 108, 7); // User
  writeOctal(0, 116, 7); // Group
  writeOctal(0, 124, 11); // Size
  writeOctal(Math.floor(Date.now() / 1_000), 136, 11);
  archive.write(path.endsWith('/') ? '5' : '0', 156);
  archive.write('ustar\u000000', 257);
  // The checksum field counts as spaces in its own sum.
  archive.fill(' ', 148, 156);
  const checksum = archive.reduce((sum, byte) => sum + byte, 0);
  writeOctal(checksum, 148, 6);
  return archive;
}

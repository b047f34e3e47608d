/** `carillon cluster disk`: what fills a server's disk. */
import type { Command } from 'commander';
import type { DiskUsage } from '../../../api/disk/schemas.ts';
import { bytesText, DELETED_JOB, remainingText, sizesText } from '../../../base/text/disk-text.ts';
import { table } from '../common/output.ts';
import { answerOf, requestAction } from '../common/session.ts';

const TIMEOUT_MS = 60_000;

export function addDiskCommand(cluster: Command): void {
  requestAction(
    cluster.command('disk').description("show a server's free disk space and the jobs that use the most"),
    () => ({ operation: 'disk-usage', timeoutMs: TIMEOUT_MS }),
    (reply) => usageText(answerOf(reply)),
  );
}

function usageText({ server, free_bytes: freeBytes, remaining_seconds: seconds, parts, jobs }: DiskUsage): string {
  const forecast =
    seconds === null ? '' : seconds === 0 ? ', which is too little' : `, and runs low ${remainingText(seconds)}`;
  const rows = jobs.map((job) => [
    job.name ?? DELETED_JOB,
    ...[job.bytes, job.run_bytes, job.payload_bytes, job.schedule_bytes, job.output_bytes].map(bytesText),
  ]);
  const largest = table(
    ['JOB', 'ESTIMATE', 'RUNS', 'LARGE PAYLOADS', 'SCHEDULES', 'OUTPUT'],
    rows,
    'no job stands out',
  );
  return `${server} has ${bytesText(freeBytes)} free${forecast}\ndata directory: ${sizesText(parts)}\n\n${largest}`;
}

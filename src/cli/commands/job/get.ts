/** `carillon job get`. */
import type { Command } from 'commander';
import { parseExactly } from '../../../base/json/json-parts.ts';
import { parseReply } from '../../../client/client.ts';
import { relativeTime, table } from '../common/output.ts';
import { isPaused } from '../common/pause-text.ts';
import { cellText, requestAction } from '../common/session.ts';

export function addGet(job: Command): void {
  requestAction(
    job.command('get').description('show a job').argument('<name>', 'job name'),
    (_flags, name) => ({ operation: 'get', name }),
    (reply) => {
      const nowMs = Date.now();
      const job = parseReply(reply, parseExactly);
      const isPausedNow = isPaused(job['paused'], nowMs);
      const rows = Object.entries(job)
        .filter(([key, value]) => key !== 'id' && value !== null && value !== '' && !(isPausedNow && key === 'next'))
        .map(([key, value]) => [key, TIMES.has(key) ? relativeTime(value, nowMs, job['zone']) : cellText(value)]);
      return table(['FIELD', 'VALUE'], rows, '');
    },
  );
}

const TIMES = new Set(['next', 'last_success', 'last_error', 'starts_at', 'expires_at', 'created_at']);

/** `carillon job get`. */
import type { Command } from 'commander';
import { parseExactly } from '../../base/json-parts.ts';
import { parseReply } from '../../client/client.ts';
import { asks, textOf } from './client-command.ts';
import { table, when } from './output.ts';
import { isPaused } from './pause-text.ts';

export function addGet(job: Command): void {
  asks(
    job.command('get').description('show a job').argument('<name>', 'job name'),
    (_flags, name) => ({ operation: 'get', name }),
    (reply) => {
      const nowMs = Date.now();
      const job = parseReply(reply, parseExactly);
      const isHeld = isPaused(job['paused'], nowMs);
      const rows = Object.entries(job)
        .filter(([key, value]) => key !== 'id' && value !== null && value !== '' && !(isHeld && key === 'next'))
        .map(([key, value]) => [key, TIMES.has(key) ? when(value, nowMs, job['zone']) : textOf(value)]);
      return table(['FIELD', 'VALUE'], rows, '');
    },
  );
}

const TIMES = new Set(['next', 'last_success', 'last_error', 'starts_at', 'expires_at', 'created_at']);

import { traceparentOf } from '../jobs/ids.ts';
import { JOB_DEFAULTS } from '../jobs/job-fields.ts';
import type { Task } from './executor.ts';
import { openSecrets, type SecretOpener } from './open-secrets.ts';
import type { ExecuteItem } from './protocol.ts';

/** The same limit as in Dkron. It fits in one frame. */
export const OUTPUT_BYTES_MAX = 256_000;

export interface TaskOptions {
  /** Decrypts the secrets that jobs refer to. Without it, none can be decrypted. */
  readonly secretBox?: SecretOpener;
  /** Pass a trace context to attempts. Default: false. */
  readonly isTraced?: boolean;
}

/** Returns the task for an executor, or an error message about a secret that is unavailable. */
export function taskOfItem(item: ExecuteItem, { secretBox, isTraced = false }: TaskOptions): Task | string {
  const { session: _session, notBeforeMs: _notBefore, startByMs: _startBy, secrets: _secrets, ...rest } = item;
  const opened = openSecrets(item, secretBox);
  if (typeof opened === 'string') return opened;
  const outputBytesMax = Math.min(OUTPUT_BYTES_MAX, item.keepOutputBytes ?? OUTPUT_BYTES_MAX);
  const trace = isTraced ? { traceparent: traceparentOf(item.execution) } : {};
  return { graceMs: JOB_DEFAULTS.graceMs, ...rest, ...opened, ...trace, outputBytesMax };
}

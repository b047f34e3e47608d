import { traceparentOf } from '../jobs/ids.ts';
import { JOB_DEFAULTS } from '../jobs/job-fields.ts';
import type { Task } from './executor.ts';
import type { ExecuteItem } from './protocol.ts';
import { openSecrets, type SecretOpener } from './secrets/open-secrets.ts';

/** As many as Dkron keeps. They fit into one frame. */
export const OUTPUT_BYTES_MAX = 256_000;

export interface TaskOptions {
  /** Opens the secrets that jobs name. Default: none opens. */
  readonly secretBox?: SecretOpener;
  /** Attempts learn to which trace they belong. Default: no. */
  readonly isTraced?: boolean;
}

/** The task for an executor, or a text that says which secret is missing. */
export function taskOfItem(item: ExecuteItem, { secretBox, isTraced = false }: TaskOptions): Task | string {
  const { session: _session, notBeforeMs: _notBefore, startByMs: _startBy, secrets: _secrets, ...rest } = item;
  const opened = openSecrets(item, secretBox);
  if (typeof opened === 'string') return opened;
  const outputBytesMax = Math.min(OUTPUT_BYTES_MAX, item.keepOutputBytes ?? OUTPUT_BYTES_MAX);
  const trace = isTraced ? { traceparent: traceparentOf(item.execution) } : {};
  return { graceMs: JOB_DEFAULTS.graceMs, ...rest, ...opened, ...trace, outputBytesMax };
}

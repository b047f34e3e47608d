/** What a client (the code that sends a job to a broker, container engine or Kubernetes) gets for one attempt. */

import type { ExecutorConfig } from '../../../jobs/options/option-reader.ts';
import type { CallContext } from '../../hosts/host-protocol.ts';

export interface ClientWork {
  readonly executor: string;
  readonly config: ExecutorConfig;
  readonly call: Omit<CallContext, 'execution' | 'outputBytesMax'>;
}

export interface ClientContext {
  readonly call: ClientWork['call'];
  /** Headers for each message or request. They carry the trace context if tracing is on. */
  readonly headers: Readonly<Record<string, string>>;
  /** Unique to this attempt. */
  readonly execution: string;
  /** Stable across retries, so that receivers can deduplicate. */
  readonly messageId: string;
  /** Aborted when the attempt must stop. The thread then has at most the job's `grace` to finish. */
  readonly signal: AbortSignal;
  readonly log: (...values: readonly unknown[]) => void;
  readonly write: (text: string) => void;
  readonly progress: (percent: number | null, text?: string) => void;
}

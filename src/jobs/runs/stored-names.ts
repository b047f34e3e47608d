/**
 * The keys under which requests, log entries and rows carry what a caller has set for a run. They are hashed, stored and
 * exchanged with other releases, so they differ from the names that the code uses: `overrides` and `options`.
 */
import type { RunOverrides } from '../run.ts';
import type { EnqueueOptions } from './enqueue-options.ts';

export interface WithOverrides {
  /** The payload, the inputs, and overrides of the job's fields. */
  readonly change?: RunOverrides;
}

export interface WithOptions {
  /** Enqueue options such as delay, key and priority, without the job's defaults. */
  readonly terms?: EnqueueOptions;
}

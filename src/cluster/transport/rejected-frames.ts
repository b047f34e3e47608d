import type { Clock } from '../../base/clock.ts';
import { rateLimited } from '../../base/log/rate-limited.ts';
import type { Log, Metrics } from '../../base/telemetry.ts';
import { ENVELOPE_REJECTIONS, type EnvelopeRejection } from './envelope.ts';
import type { Channel } from './transport.ts';

export interface RejectedFramesOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Called with a hint if an operator can fix the cause of a rejection. */
  readonly onRefused?: (why: string) => void;
}

/** Returns a function that counts a rejected frame and logs it at a limited rate. The sender gets no reply. */
export function createRejectionReporter({ clock, log, metrics, onRefused }: RejectedFramesOptions) {
  const limitedLog = rateLimited(log, clock, LINES_PER_MINUTE);
  // Initialise to 0 so that `increase()` sees the first rejection.
  for (const reason of ENVELOPE_REJECTIONS) metrics.count('carillon_invalid_frames_total', { reason }, 0);
  return (reason: EnvelopeRejection, channel: Channel): void => {
    metrics.count('carillon_invalid_frames_total', { reason });
    // Frames for an earlier boot are normal after a restart.
    if (reason === 'boot') return;
    const hint = HINTS[reason];
    limitedLog.warn('rejected a frame from another node', { reason, channel, hint });
    if (hint !== undefined) onRefused?.(hint);
  };
}

const LINES_PER_MINUTE = 6;
const HINTS: Readonly<Partial<Record<EnvelopeRejection, string>>> = {
  mac: 'the sender has a different cluster key: compare the --cluster-key-file of both nodes',
  cluster:
    'another cluster uses this cluster name on the same NATS: rename one of them or, if the cluster was recreated, ' +
    'empty the directory of the node that still belongs to the old one',
  version: 'the sender runs an incompatible version of Carillon',
  replay:
    'a NATS client is replaying frames, or the sender was cloned or restored from a backup: check who has the NATS password',
};

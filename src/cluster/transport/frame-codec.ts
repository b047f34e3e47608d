import type { Clock } from '../../base/clock.ts';
import { rateLimited } from '../../base/log/rate-limited.ts';
import type { Log, Metrics } from '../../base/telemetry.ts';
import {
  type Addressee,
  decodeEnvelope,
  ENVELOPE_REJECTIONS,
  type EnvelopeRejection,
  encodeEnvelope,
  type Thread,
} from './envelope.ts';
import { type PeerBoots, ReplayGuard } from './replay-guard.ts';
import type { Arrival, Channel } from './transport.ts';

export interface FrameCodecOptions {
  readonly self: Addressee;
  /** Each thread must have only one codec, since the codec owns the sequence numbers. */
  readonly thread: Thread;
  readonly boots: PeerBoots;
  readonly clock: Clock;
}

export type Opened =
  | { readonly type: 'arrival'; readonly arrival: Arrival }
  | { readonly type: 'refused'; readonly reason: EnvelopeRejection };

/** Shared by all transports: wraps outgoing bodies in envelopes and validates incoming frames. */
export class FrameCodec {
  readonly #options: FrameCodecOptions;
  readonly #seen = new ReplayGuard();
  #count = 0;

  constructor(options: FrameCodecOptions) {
    this.#options = options;
  }

  /** Wraps `body` in an envelope for the peer's last known process (boot). `NULL_ID` addresses every node. */
  seal(channel: Channel, to: string, body: Uint8Array): Uint8Array {
    const { self, thread, boots } = this.#options;
    const { cluster, nodeId: from, boot: fromBoot, key } = self;
    this.#count += 1;
    const addressed = { cluster, from, fromBoot, to, toBoot: boots.of(to) };
    return encodeEnvelope({ channel, thread, count: this.#count, group: GROUP, ...addressed, body }, key);
  }

  recordBoot(nodeId: string, boot: number): void {
    this.#options.boots.record(nodeId, boot);
  }

  /** For `agent`, see `decodeEnvelope`. */
  open(frame: Uint8Array, channel: Channel, agent?: string): Opened {
    const { self, boots, clock } = this.#options;
    const decoded = decodeEnvelope(frame, channel, self, agent);
    if (decoded.type === 'refused') return decoded;
    const { group, from, fromBoot, body } = decoded.envelope;
    if (group !== GROUP) return { type: 'refused', reason: 'addressee' };
    if (!boots.record(from, fromBoot)) return { type: 'refused', reason: 'boot' };
    // Check this last, so that a frame rejected for another reason is not recorded as seen.
    if (!this.#seen.take(decoded.envelope, clock.monotonic())) return { type: 'refused', reason: 'replay' };
    const arrival: Arrival = { channel, from, fromBoot, body };
    return { type: 'arrival', arrival: agent === undefined ? arrival : { ...arrival, isUntrusted: true } };
  }
}

/** There is only one Raft group. */
const GROUP = 0;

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
    // Frames to or from a node's previous process are normal after a restart.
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

import type { Clock } from '../../base/clock.ts';
import { type Addressee, decodeEnvelope, type EnvelopeRejection, encodeEnvelope, type Thread } from './envelope.ts';
import type { PeerBoots } from './peer-boots.ts';
import { ReplayGuard } from './replay-guard.ts';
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

  /** Addresses the frame to the peer's last known boot. `NULL_ID` addresses every node. */
  seal(channel: Channel, to: string, body: Uint8Array): Uint8Array {
    const { self, thread, boots } = this.#options;
    const { cluster, nodeId: from, boot: fromBoot, key } = self;
    this.#count += 1;
    const addressed = { cluster, from, fromBoot, to, toBoot: boots.of(to) };
    return encodeEnvelope({ channel, thread, count: this.#count, group: GROUP, ...addressed, body }, key);
  }

  recordBoot(nodeId: string, boot: number): void {
    this.#options.boots.hear(nodeId, boot);
  }

  open(frame: Uint8Array, channel: Channel): Opened {
    const { self, boots, clock } = this.#options;
    const decoded = decodeEnvelope(frame, channel, self);
    if (decoded.type === 'refused') return decoded;
    const { group, from, fromBoot, body } = decoded.envelope;
    if (group !== GROUP) return { type: 'refused', reason: 'addressee' };
    if (!boots.hear(from, fromBoot)) return { type: 'refused', reason: 'boot' };
    // Check this last, so that a frame rejected for another reason is not recorded as seen.
    if (!this.#seen.take(decoded.envelope, clock.monotonic())) return { type: 'refused', reason: 'replay' };
    return { type: 'arrival', arrival: { channel, from, fromBoot, body } };
  }
}

/** There is only one Raft group. */
const GROUP = 0;

import type { Clock } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import type { Presence } from './presence.ts';

export interface RemovalWatchOptions {
  readonly presence: Presence;
  readonly clock: Clock;
  /** Returns the index of the newest configuration in this server's log. */
  readonly ownIndex: () => number;
  /** Returns whether that configuration includes this server. */
  readonly isNamed: () => boolean;
  /** Called once. */
  readonly onRemoved: (error: CodedError) => void;
}

/** Longer than an up-to-date server needs to learn of its removal from its own log, which takes precedence. */
const CONFIRM_MS = 10_000;

/**
 * Detects that this server has been removed from the cluster, so that it does not keep serving stale state. A removed
 * server receives no more entries, so its own log may never show the removal. Instead, it stops once the newest
 * configuration that any server announces has excluded it for `CONFIRM_MS`.
 *
 * The returned function reports whether this server is still a member. It turns false at once, so reads stop well
 * before the server does.
 */
export function watchRemoval({ presence, clock, ownIndex, isNamed, onRemoved }: RemovalWatchOptions): () => boolean {
  let sinceMs: number | null = null;
  let isReported = false;
  check();
  presence.onBeat(check);
  return () => sinceMs === null;

  function check(): void {
    const nowMs = clock.monotonic();
    if (isInNewestConfiguration()) {
      sinceMs = null;
      return;
    }
    sinceMs ??= nowMs;
    if (isReported || nowMs - sinceMs < CONFIRM_MS) return;
    isReported = true;
    const { nodeName, clusterName } = presence.identity;
    onRemoved(
      new CodedError(
        'foreign-directory',
        `server ${nodeName} was removed from cluster ${clusterName}, so it drains and stops. To bring it back start it ` +
          `with an empty data directory, and run: carillon cluster add ${nodeName}`,
      ),
    );
  }

  /** Only the newest configuration counts: a server that replays the log passes through some from before it joined. */
  function isInNewestConfiguration(): boolean {
    const { nodeId } = presence.identity;
    const { peerServers } = presence;
    let newestIndex = ownIndex();
    let isMember = newestIndex === 0 || isNamed();
    for (const { here } of peerServers) {
      if (here.membershipIndex <= newestIndex) continue;
      newestIndex = here.membershipIndex;
      isMember = here.voters?.includes(nodeId) === true || here.learners.includes(nodeId);
    }
    // With no other server to confirm it, an old log proves nothing.
    return isMember || peerServers.length === 0;
  }
}

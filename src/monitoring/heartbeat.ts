/** Pings the stored heartbeat URLs every minute, while this server is a working leader. */
import type { Clock, Timer } from '../base/clock.ts';
import { messageOf } from '../base/errors.ts';
import type { Log } from '../base/telemetry.ts';
import { MINUTE_MS } from '../base/time-units.ts';
import type { NotificationSender } from '../messages/sender.ts';

interface HeartbeatOptions {
  readonly sender: Pick<NotificationSender, 'post' | 'ping'>;
  readonly isWorkingLeader: () => Promise<boolean>;
  readonly clock: Clock;
  readonly log: Pick<Log, 'warn'>;
}

/** A new leader pings within this time. */
const CHECK_MS = 10_000;

/** Returns a function that stops the pings. */
export function startHeartbeat({ sender, isWorkingLeader, clock, log }: HeartbeatOptions): () => void {
  let isStopped = false;
  /** Returns the time until the next round. */
  const round = async (): Promise<number> => {
    if (!sender.post.heartbeats?.size || !(await isWorkingLeader()) || isStopped) return CHECK_MS;
    const dueMs = clock.monotonic() + MINUTE_MS;
    for (const { receiver, error } of await sender.ping())
      if (error !== null) log.warn('a heartbeat was not delivered', { receiver, error });
    return Math.max(0, dueMs - clock.monotonic());
  };
  const next = async (): Promise<void> => {
    const delayMs = await round().catch((error: unknown) => {
      log.warn('no heartbeat was sent', { error: messageOf(error) });
      return CHECK_MS;
    });
    if (!isStopped) timer = later(delayMs);
  };
  const later = (delayMs: number): Timer => clock.after(delayMs, () => void next(), CHECK_MS / 20);
  let timer = later(CHECK_MS);
  return () => {
    isStopped = true;
    timer.cancel();
  };
}

/** Serves a poll, by HTTP or NATS, as a connection that carries one report and one answer. */

import type { Timer } from '../../base/clock.ts';
import type { KnownAttempts } from './remote-attempts.ts';
import type { WorkerAnswer, WorkerCall, WorkerRun } from './worker-call.ts';
import type { WorkerConnection, WorkerLease } from './worker-lease.ts';

const POLL_MS_MAX = 10_000;
/** Shorter long poll while an attempt is running that the worker must abort if its lease expires. */
const LEASED_POLL_MS_MAX = 1_500;
/** A worker's further polls are answered at once. */
const POLLS_MAX = 20;

/** Returns how long the poll may be held open. */
export function heldMs(lease: WorkerLease, { waitMs }: WorkerCall): number {
  return Math.min(waitMs, lease.runs.isTriedAgain ? LEASED_POLL_MS_MAX : POLL_MS_MAX);
}

/** Resolves as soon as there is something to report. An abandoned poll's reports count, but it gets no attempts. */
export async function poll(lease: WorkerLease, call: WorkerCall, isAbandoned: boolean): Promise<WorkerAnswer> {
  const calledMs = lease.clock.monotonic();
  if (call.isHeartbeat === true) return lease.heartbeat(call.stall, calledMs);
  const known = new Set(call.runs.map(({ execution }) => execution));
  lease.setJobs(call.jobs);
  lease.report(call, calledMs);
  if (!call.keepsSlots) lease.setSlots(call.slots);
  lease.confirmAttempts(call.place, known, false);
  if (isAbandoned) lease.onDisconnected();
  if (call.opens === undefined && !isAbandoned) return hold(lease, call, known, calledMs);
  const isReleased = call.opens === 'here' && lease.runs.canMove(known);
  if (isReleased) lease.pause();
  return { ...lease.answer(calledMs, calledMs), ...(isReleased && { isReleased }) };
}

function hold(lease: WorkerLease, call: WorkerCall, known: KnownAttempts, calledMs: number): Promise<WorkerAnswer> {
  const { id, runs } = call;
  const { clock, connections, settledMs } = lease;
  const waitMs = Math.min(heldMs(lease, call), calledMs < settledMs ? settledMs - calledMs : Number.POSITIVE_INFINITY);
  // The worker aborts its leased attempts unless it learns soon that the lease was renewed.
  const isLeaseExpired = runs.length > 0 && lease.session.keptUntilMs <= calledMs;
  return new Promise((resolve) => {
    let timer: Timer | undefined;
    const respond = (nowMs: number, isDue: boolean, takesAttempts = true): void => {
      const answer = lease.answer(calledMs, nowMs);
      const start = takesAttempts ? lease.takeAttempts(id, known, calledMs, nowMs) : [];
      const stop = runs.filter(({ execution, end }) => end === null && lease.runs.mustStop(execution)).map(idOf);
      const done = runs.filter(({ execution, end }) => end !== null && lease.isDone(execution)).map(idOf);
      const hasNews =
        lease.runs.noteStops(stop) || start.length + done.length > 0 || (isLeaseExpired && answer.validMs > 0);
      if (!isDue && !hasNews && !(lease.isLeaving && runs.length === 0)) return;
      timer?.cancel();
      connections.delete(connection);
      resolve({ ...answer, start, stop, done, ...(stop.length > 0 && { stopReasons: lease.runs.reasonsFor(stop) }) });
    };
    const connection: WorkerConnection = {
      id,
      flush: (nowMs) => respond(nowMs, false),
      end: () => respond(clock.monotonic(), true, false),
    };
    connections.add(connection);
    respond(calledMs, waitMs <= 0 || connections.size > POLLS_MAX);
    if (connections.has(connection)) timer = clock.after(waitMs, () => respond(clock.monotonic(), true));
  });
}

/** Takes back the attempts in the response to a poll, because that response is not sent. */
export function abandonPoll(lease: WorkerLease, { id }: WorkerCall): void {
  if (id === undefined) return lease.onDisconnected();
  for (const connection of lease.connections) if (connection.id === id) connection.end();
  lease.onDisconnected();
  lease.takeBack(id);
}

function idOf({ execution }: WorkerRun): string {
  return execution;
}

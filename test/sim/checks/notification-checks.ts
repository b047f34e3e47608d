/**
 * Checks that every due notification is eventually delivered, across failovers. If a receiver gets duplicates, at most
 * one may lack `mayBeRepeated`. That one can arrive last, from a leader that does not know it was deposed.
 * A job's notifications first arrive in queue order, except that routine events of different runs may overlap.
 */

import type { Clock } from '../../../src/base/clock.ts';
import type { Random } from '../../../src/base/random.ts';
import { partsOfRun } from '../../../src/jobs/ids.ts';
import type { RunState } from '../../../src/jobs/run.ts';
import type { JobNotification, Notifier, Undelivered } from '../../../src/messages/notification.ts';
import type { NotificationSubscription } from '../../../src/messages/subscriptions.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import type { NotifiedEvent } from '../../../src/scheduler/state/model/notification-rows.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { between, chance, STREAMS, streamFor } from '../draw.ts';
import type { World } from '../runtime/world.ts';
import { check } from './violation.ts';

const SUBSCRIPTION: NotificationSubscription = {
  happenings: ['started', 'succeeded', 'failed', 'missed', 'slow', 'attention', 'problem', 'resolved', 'incident'],
  labels: {},
  readers: 'programs',
};
const EVENT_TYPES: Readonly<Partial<Record<RunState, string>>> = {
  succeeded: 'succeeded',
  failed: 'failed',
  'partially-failed': 'failed',
};
const SEND_MS_MAX = 2_000;

export class NotificationChecks {
  readonly #world: World;
  readonly #random: Random;
  /** By notification ID: the entry that made it due. */
  readonly #due = new Map<string, number>();
  readonly #delivered = new Set<string>();
  /** Notifications delivered without `mayBeRepeated`. */
  readonly #unflagged = new Set<string>();
  /** By `identityOf`. */
  readonly #positions = new Map<string, number>();
  /** The latest position that has arrived: of a job, of its events that are not routine, and of a run. */
  readonly #latest = new Map<string, number>();

  constructor(world: World) {
    this.#world = world;
    this.#random = streamFor(world.seed, STREAMS.notifications);
  }

  /** The notifier for one incarnation of a node. `onPromise` makes the simulator run microtasks. */
  messenger(clock: Clock, onPromise: () => void): Notifier {
    return {
      onSubscriptions: (notify) => notify(this.#world.plan.hasNotifications ? [SUBSCRIPTION] : []),
      process: () => {
        onPromise();
        return Promise.resolve([]);
      },
      recipients: () => ['sim'],
      send: (message) => {
        const { id, mayBeRepeated } = message;
        const { undeliveredShare, unansweredShare } = this.#world.plan;
        this.#world.guard(() =>
          check(
            mayBeRepeated || !this.#unflagged.has(id),
            () => `notification ${id} was resent without the duplicate flag`,
          ),
        );
        const isDelivered = !chance(this.#random, undeliveredShare);
        if (isDelivered && !this.#delivered.has(id)) this.#world.guard(() => this.#checkOrder(message));
        if (isDelivered) this.#delivered.add(id);
        if (isDelivered && !mayBeRepeated) this.#unflagged.add(id);
        const refusal: Undelivered = {
          receiver: 'sim',
          error: 'is down',
          ...(mayBeRepeated ? { mayHaveIt: true } : {}),
        };
        const undelivered = isDelivered ? [] : [refusal];
        const delayMs = between(this.#random, 0, SEND_MS_MAX);
        const isAnswered = !chance(this.#random, unansweredShare);
        return new Promise((resolve) => {
          if (!isAnswered) return;
          clock.after(delayMs, () => {
            onPromise();
            resolve(undelivered);
          });
        });
      },
    };
  }

  #checkOrder(message: JobNotification): void {
    const { id, job, run, happening } = message;
    const position = this.#positions.get(identityOf(message));
    if (position === undefined) return;
    const [ofJob, ofAlerts, ofRun] = [`job ${job.name}`, `alerts ${job.name}`, `run ${run?.id}`];
    const isRoutine = happening === 'started' || happening === 'succeeded';
    for (const scope of isRoutine ? [ofAlerts, ofRun] : [ofJob])
      check(
        position >= (this.#latest.get(scope) ?? 0),
        () => `notification ${id} arrived after a later one of its job`,
      );
    for (const scope of [ofJob, isRoutine ? ofRun : ofAlerts])
      this.#latest.set(scope, Math.max(position, this.#latest.get(scope) ?? 0));
  }

  record(state: State, event: StateEvent): void {
    const queued = event.type === 'message-due' ? state.get(event.key) : undefined;
    if (queued?.type === 'message' && queued.about.type === 'news')
      this.#positions.set(identityOf(queued.about), this.#positions.size);
    if (state.meta.wishes === undefined || event.type !== 'run-ended') return;
    const { run, state: runState, finished } = event;
    const eventType = EVENT_TYPES[runState];
    const row = state.get(keys.run(...partsOfRun(run)));
    // Cancelled runs and runs with overrides require no notification.
    const isOrdinary =
      (finished ?? event.rows)?.run.change === undefined && (runState === 'succeeded' || row?.isStopped === undefined);
    const isKnown = runState === 'succeeded' || row !== undefined;
    if (eventType !== undefined && isOrdinary && isKnown) this.#due.set(`${eventType}-${run}`, state.meta.appliedIndex);
  }

  /** Call once no notifications are pending. */
  verify(): void {
    for (const [id, index] of this.#due)
      check(this.#delivered.has(id), () => `notification ${id}, due since entry ${index}, was never delivered`);
  }
}

function identityOf({ job, happening, kind, run, atMs, nominalMs }: JobNotification | NotifiedEvent): string {
  return [job.name, happening, kind, run?.id, atMs, nominalMs].join(' ');
}

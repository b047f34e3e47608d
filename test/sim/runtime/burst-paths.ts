/**
 * Counts how often servers take the paths of a burst of due jobs. These paths change only timing, and log nothing, so
 * the counters wrap the product's methods, as `costs.ts` does. They never change a result.
 */
import type { ActorSpec } from '../../../src/actors/actor.ts';
import { ActorSystem } from '../../../src/actors/system.ts';
import { PendingFinishes } from '../../../src/dispatcher/batches.ts';
import { BurstPace } from '../../../src/scheduler/leader/burst-pace.ts';
import { DeferredStarts } from '../../../src/scheduler/storage/deferred-starts.ts';
import type { StateMessage } from '../../../src/scheduler/storage/state-actor.ts';

export const BURST_PATHS = [
  'head starts',
  'held results',
  'held results dropped by a deposed leader',
  'deferrals',
  'deferrals ended by a client',
  'deferrals ended by an election',
  'deferrals ended by their time limit',
] as const;

export type BurstPath = (typeof BURST_PATHS)[number];
export type BurstCounts = Partial<Record<BurstPath, number>>;
type Watcher = (path: BurstPath, count: number) => void;

let watcher: Watcher | undefined;
/** The message that a state actor is handling. */
let stateMessage: StateMessage | undefined;

/** Replaces the watcher, since a process simulates one seed at a time. */
export function watchBurstPaths(next: Watcher): void {
  watcher = next;
}

const { endPass } = BurstPace.prototype;
BurstPace.prototype.endPass = function (this: BurstPace, ...args): void {
  endPass.apply(this, args);
  if (this.resumeMs > args[0]) watcher?.('head starts', 1);
};

const { take, clear } = PendingFinishes.prototype;
PendingFinishes.prototype.take = function (this: PendingFinishes, ...args): void {
  const { held } = this;
  take.apply(this, args);
  if (this.held > held) watcher?.('held results', 1);
};
PendingFinishes.prototype.clear = function (this: PendingFinishes): void {
  if (this.held > 0) watcher?.('held results dropped by a deposed leader', this.held);
  clear.call(this);
};

const { defer, end } = DeferredStarts.prototype;
DeferredStarts.prototype.defer = function (this: DeferredStarts, entries): boolean {
  const isFirst = this.lastIndex === 0;
  const isDeferred = defer.call(this, entries);
  if (isFirst && isDeferred && this.lastIndex > 0) watcher?.('deferrals', 1);
  return isDeferred;
};
DeferredStarts.prototype.end = function (this: DeferredStarts): void {
  const path = this.lastIndex > 0 ? deferralEndedBy(stateMessage) : undefined;
  if (path !== undefined) watcher?.(path, 1);
  end.call(this);
};

const { spawn } = ActorSystem.prototype;
Object.assign(ActorSystem.prototype, {
  spawn(this: ActorSystem, spec: ActorSpec<unknown, unknown>): unknown {
    return spawn.call(this, spec.name === 'state' ? recordingMessages(spec) : spec);
  },
});

function recordingMessages(spec: ActorSpec<unknown, unknown>): ActorSpec<unknown, unknown> {
  return {
    ...spec,
    create(context) {
      const actor = spec.create(context);
      return {
        receive(message, reply) {
          stateMessage = message as StateMessage;
          actor.receive(message, reply);
        },
        stop: () => actor.stop?.(),
      };
    },
  };
}

function deferralEndedBy(message: StateMessage | undefined): BurstPath | undefined {
  switch (message?.type) {
    case 'attended':
    case 'await-stored':
    case 'read-job':
      return 'deferrals ended by a client';
    case 'role':
      return message.leader === null ? 'deferrals ended by an election' : undefined;
    case 'resume':
      return 'deferrals ended by their time limit';
    default:
      return undefined;
  }
}

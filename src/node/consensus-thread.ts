/**
 * The main thread's handle on the consensus thread, whose entry point is `consensus.worker.ts`. Raft, the state
 * machine, the scheduler and the dispatcher run there, so that API requests and jobs on the main thread cannot delay a
 * heartbeat.
 */
import type { ActorRef } from '../actors/actor.ts';
import { askPromise } from '../actors/ask.ts';
import { WorkerThread } from '../actors/worker-thread.ts';
import type { LogLevel } from '../base/log/pino-log.ts';
import { mergePromTexts } from '../base/metrics/prom-metrics.ts';
import { untilNoNativeWork } from '../base/process/system-native-work.ts';
import type { NatsSteering } from '../cluster/nats/nats-endpoint.ts';
import { openChecked } from '../scheduler/storage/checked-storage.ts';
import { openCurrentState } from '../scheduler/storage/state-names.ts';
import type { Disk } from '../store/disk.ts';
import type { Storage } from '../store/storage.ts';
import { ENTRY, THREAD, takeEarlyWorker } from './consensus-prestart.ts';
import type { NatsAccess } from './nats-connections.ts';
import { type ConsensusHandle, type Platform, transferLeadership } from './platform.ts';
import type { Self, Timing } from './self.ts';

export interface ConsensusThreadConfig {
  readonly self: Self;
  readonly timing: Timing;
  readonly minFreeBytes: number;
  readonly directory: string;
  /** Null on a standalone node. */
  readonly nats: NatsAccess | null;
}

const METRICS_MS = 1_000;

/** Effectively unlimited: after a crash, startup verifies the whole state, at 15 s or more per million runs. */
const START_DEADLINE_MS = 7 * 24 * 3_600_000;

/** Requests the thread's metrics in the Prometheus text format. */
export interface MetricsMessage {
  readonly type: 'metrics';
}

export type ThreadMessage =
  | { readonly type: 'log-level'; readonly level: LogLevel }
  /** Moves the thread's connections as `steering` says, or else to any other NATS server. */
  | { readonly type: 'other-nats'; readonly steering: NatsSteering | undefined };

export interface ConsensusThread {
  readonly place: NonNullable<Platform['placeConsensus']>;
  /** Merges the metrics of both threads. An unresponsive thread is reported as `carillon_thread_up 0`. */
  metricsText(mainText: () => Promise<string>): Promise<string>;
  setLogLevel(level: LogLevel): void;
  moveNats(steering?: NatsSteering): void;
}

export function consensusThread(options: {
  readonly directory: string;
  readonly disk: Disk;
  readonly nats: NatsAccess | null;
  readonly onStopProcess: (error: unknown, actor: string) => void;
}): ConsensusThread {
  let control: ActorRef<ThreadMessage> | null = null;
  let metrics: ActorRef<MetricsMessage, string> | null = null;
  return {
    async place({ self, timing, minFreeBytes, system }) {
      const early = takeEarlyWorker();
      const thread = new WorkerThread<ConsensusThreadConfig>({
        name: THREAD,
        entry: ENTRY,
        ...(early === undefined ? {} : { worker: early }),
        config: { self, timing, minFreeBytes, directory: options.directory, nats: options.nats },
        system,
        onStopProcess: options.onStopProcess,
        startDeadlineMs: START_DEADLINE_MS,
      });
      await thread.start();
      control = thread.link.ref('thread');
      metrics = thread.link.ref('metrics');
      const damage: ConsensusHandle['damage'] = thread.link.ref('damage');
      const reader = await openReader({ ...options, damage });
      return {
        here: null,
        state: null,
        stateActor: thread.link.ref('state'),
        calls: thread.link.ref('calls'),
        damage,
        raft: thread.link.ref('raft'),
        scheduler: thread.link.ref('scheduler'),
        reader: reader.storage,
        follow: (progress) => reader.follow(progress.storageName),
        transfer: (timeoutMs) => transferLeadership(thread.link.ref('raft'), timeoutMs),
        async stop() {
          // The consensus thread cannot close the state while this thread has it open.
          system.stopAll();
          await untilNoNativeWork();
          await reader.close();
          await thread.stop();
        },
      } satisfies ConsensusHandle;
    },
    setLogLevel: (level) => control?.send({ type: 'log-level', level }),
    moveNats: (steering) => control?.send({ type: 'other-nats', steering }),
    async metricsText(mainText) {
      const outcome = metrics === null ? null : await askPromise(metrics, { type: 'metrics' }, METRICS_MS);
      const isUp = outcome?.type === 'answer';
      const up = [
        '# HELP carillon_thread_up Whether the thread answered in time.',
        '# TYPE carillon_thread_up gauge',
        'carillon_thread_up{thread="main"} 1',
        `carillon_thread_up{thread="${THREAD}"} ${isUp ? 1 : 0}`,
        '',
      ].join('\n');
      const texts = new Map([['main', await mainText()]]);
      if (isUp) texts.set(THREAD, outcome.answer);
      return up + mergePromTexts(texts);
    },
  };
}

/** Opens a second handle on the state for reads, and reopens it when a snapshot replaces the storage. */
async function openReader({
  damage,
  disk,
  onStopProcess,
}: {
  readonly damage: ConsensusHandle['damage'];
  readonly disk: Disk;
  readonly onStopProcess: (error: unknown, actor: string) => void;
}): Promise<{ storage: () => Storage; follow: (name: string) => void; close: () => Promise<void> }> {
  const opened = await openCurrentState(disk);
  let name = opened.name;
  let storage = opened.storage;
  storage.onDamage = (found) => damage.send({ type: 'damaged', ...found });
  /** Chains the reopenings, so that only one runs at a time. */
  let switching = Promise.resolve();
  return {
    storage: () => storage,
    close: () => switching.then(() => storage.close()),
    follow(newName) {
      if (newName === name) return;
      name = newName;
      switching = switching
        .then(async () => {
          const old = storage;
          storage = (await openChecked(disk, newName)).replacing(old);
          await old.close();
        })
        .catch((error: unknown) => onStopProcess(error, 'reader'));
    },
  };
}

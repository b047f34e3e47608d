/**
 * Assembles the consensus side of a server: the Raft log, the replicated state, and the actors for Raft, scheduling and
 * client writes (`calls`). It can run on any thread. Production and the simulator differ only in their options.
 */

import { type ActorRef, LARGE_MAILBOX } from '../actors/actor.ts';
import type { ActorSystem } from '../actors/system.ts';
import { CodedError } from '../base/errors.ts';
import { type Log, silentLog } from '../base/telemetry.ts';
import { createCallsActor } from '../calls/calls-actor.ts';
import type { CallsAnswer, CallsMessage } from '../calls/calls-message.ts';
import { Forwarder } from '../calls/forwards.ts';
import { fragmentsOf } from '../cluster/transport/fragments.ts';
import { encodeFrame } from '../cluster/transport/json-frame.ts';
import type { Transport } from '../cluster/transport/transport.ts';
import { Dispatcher } from '../dispatcher/dispatcher.ts';
import type { ExecutorMessage, ExecutorReply } from '../executors/executor-message.ts';
import { addressed, type FromNode, type ToNode } from '../executors/protocol.ts';
import { type SecretOpener, withUnsealedSecrets } from '../executors/spec-of-order.ts';
import type { Zones } from '../jobs/schedule/time/zone.ts';
import type { NotifierRef } from '../messages/notifier-actor.ts';
import type { RaftActorOptions, RaftMessage } from '../raft/actor/driver.ts';
import { ballotFileOn } from '../raft/log/ballot.ts';
import { findStateSource, hasLog, openLogStore } from '../raft/log/log-open.ts';
import type { LogStore } from '../raft/log/log-store.ts';
import { serversOf, votesAlone } from '../raft/model/membership.ts';
import type { Entry, RaftAnswer, SnapshotMeta } from '../raft/model/raft-protocol.ts';
import { createRaftActor } from '../raft/raft-actor.ts';
import { ClusterTime } from '../scheduler/leader/cluster-time.ts';
import type { SchedulerMessage } from '../scheduler/leader/leader.ts';
import { Schedules } from '../scheduler/leader/planning/schedules.ts';
import { OutcomeCounter } from '../scheduler/leader/report.ts';
import { createSchedulerActor } from '../scheduler/leader/scheduler-actor.ts';
import { State } from '../scheduler/state/core/state.ts';
import type { StateEvent } from '../scheduler/state/model/event.ts';
import type { CompleteAnswer } from '../scheduler/state/model/intent.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import { type ComparisonMessage, createComparisonActor } from '../scheduler/storage/comparison-actor.ts';
import { createDamageActor, type DamageMessage } from '../scheduler/storage/damage-actor.ts';
import type { StoredAnswer } from '../scheduler/storage/flusher.ts';
import { distrustState, openVerifiedState } from '../scheduler/storage/open-state.ts';
import { createScrubActor, type ScrubMessage } from '../scheduler/storage/scrub-actor.ts';
import { createSnapshotPort, stateMeta } from '../scheduler/storage/snapshot.ts';
import {
  type ConfigurationMessage,
  createStateActor,
  type EventsMessage,
  type Progress,
  type StateMessage,
} from '../scheduler/storage/state-actor.ts';
import { recordCleanStop } from '../scheduler/storage/verify.ts';
import { RESTORE_REMEDY } from '../store/damage.ts';
import type { DamageUpdate } from '../store/damage-status.ts';
import type { Disk } from '../store/disk.ts';
import { DiskSpaceMonitor } from '../store/disk-space-monitor.ts';
import type { Journal } from '../store/storage.ts';
import { loadDamage } from './consensus-damage.ts';
import { replayOldEntries } from './consensus-replay.ts';
import type { Self, Timing } from './self.ts';

export interface ConsensusOptions {
  readonly self: Self;
  readonly timing: Timing;
  readonly minFreeBytes: number;
  readonly system: ActorSystem;
  readonly disk: Disk;
  readonly zones: Zones;
  /** Null on a standalone node. */
  readonly transport: Transport | null;
  /** This node's executor actor, which may be on another thread. */
  readonly executor: ActorRef<ExecutorMessage, ExecutorReply>;
  /** Receives progress updates and serves this node's API clients. */
  readonly backend: ActorRef<Progress | EventsMessage | ConfigurationMessage | DamageUpdate, unknown>;
  /** Sends job notifications while this node is the leader. */
  readonly messenger: NotifierRef;
  /** Decrypts secrets for agents that have no cluster key. */
  readonly secretBox?: SecretOpener | undefined;
  readonly probes?: ConsensusProbes;
}

/** Simulator hooks: early log compaction, faster elections, node ids as names, a callback per applied entry. */
export interface ConsensusProbes {
  readonly raft?: Pick<RaftActorOptions, 'keepEntries' | 'logBytesMax' | 'limits'> &
    Partial<Pick<RaftActorOptions, 'nameOf'>>;
  readonly onApplied?: (state: State, entry: Entry, events: readonly StateEvent[]) => void;
}

export interface Consensus {
  readonly raft: ActorRef<RaftMessage, RaftAnswer>;
  readonly calls: ActorRef<CallsMessage, CallsAnswer>;
  readonly forwards: Forwarder;
  readonly scheduler: ActorRef<SchedulerMessage<FromNode>, CompleteAnswer>;
  readonly comparison: ActorRef<ComparisonMessage>;
  /** Takes every report of confirmed damage to the stored state. */
  readonly damage: ActorRef<DamageMessage>;
  readonly stateActor: ActorRef<StateMessage, StoredAnswer>;
  readonly state: State;
  /** Flushes the state and, if that succeeds, records a clean shutdown. Call it after the actors have stopped. */
  stop(): Promise<void>;
}

/** Opens the log and state and starts the actors. Throws `storage-failed` or, if permanent, `directory-unusable`. */
export async function startConsensus(options: ConsensusOptions): Promise<Consensus> {
  const { self, timing, system, disk, zones, transport, executor, backend, messenger, probes = {} } = options;
  const { onApplied } = probes;
  const journal = await disk.openJournal('log');
  const { clusterUuid } = self;
  const ballot = ballotFileOn(disk);
  const logDamage = journal.damage;
  if (!(await hasLog(journal, ballot))) throw lostLogError(disk.label, self.name);
  const verified = await openVerifiedState({
    disk,
    log: system.log,
    nowMs: system.clock.now(),
    findSource: () => findStateSource({ journal, ballot, clusterUuid, node: self.node }),
  });
  const state = new State(verified.storage, self.knownLevel);
  const meta = stateMeta(verified.storage);
  const beforeCut = (remainder: LogStore): void => {
    if (!isOnlyVoter(remainder, self.node)) return;
    warnOfCorruption(logDamage, true, system.log);
    throw onlyVoterError(`${remainder.woundText}. The log has not been cut yet`, remainder, meta);
  };
  const logStore = await openLogStore({ journal, ballot, clusterUuid, state: meta, node: self.node, beforeCut });
  warnOfCorruption(logDamage, logStore.isWounded, system.log);
  checkDataLoss(logStore, meta, self.node, system.log);
  const isAlone = isOnlyVoter(logStore, self.node);
  const opened = await replayOldEntries(verified, { disk, log: system.log, logStore, isAlone });
  let { storage, name: storageName } = opened;
  if (opened !== verified) state.replaceStorage(storage);
  const logCause = logDamage[0]?.where ?? logStore.woundText ?? undefined;
  const damageOptions = await loadDamage({
    ...options,
    opened,
    state,
    storage: () => storage,
    storageName: () => storageName,
    logStore,
    logCause,
  });
  const schedules = new Schedules(zones, state);
  const { clock, log, metrics } = system;
  const snapshotPort = createSnapshotPort({
    disk,
    state,
    names: opened,
    clock,
    onReplaced: (name, installed) => {
      storageName = name;
      storage = installed.replacing(storage);
    },
  });

  const nameOf = (node: string): string =>
    node === self.node ? self.name : (state.get(keys.node(node))?.name ?? node.slice(0, 8));
  const unsealedFor = (node: string, message: ToNode): ToNode => {
    const { secretBox } = options;
    if (message.type !== 'execute' || secretBox === undefined) return message;
    if (!message.items.some(({ secrets }) => secrets !== undefined) || !state.has(keys.agent(node))) return message;
    return { ...message, items: message.items.map((order) => withUnsealedSecrets(order, secretBox)) };
  };
  let configuration: ConfigurationMessage | null = null;
  const time = new ClusterTime({ node: self.node, voters: self.voters, clock, log, metrics });
  // The actors refer to each other in a cycle, so those created later are looked up lazily.
  const refs = {} as { -readonly [Name in 'raft' | 'scheduler' | 'calls']: Consensus[Name] };
  const comparison = system.spawn<ComparisonMessage>({
    name: 'comparison',
    create: createComparisonActor({
      node: self.node,
      configuration: () => configuration?.configuration ?? null,
      storageName: () => storageName,
      wasReset: opened.wasReset,
      distrust: (name, why, done) => void distrustState(disk, name, why).then(() => done(null), done),
      toServer: (server, message) => transport?.send(server, 'forward', encodeFrame(message)),
      nameOf,
    }),
  });
  const damage = system.spawn<DamageMessage>({
    name: 'damage',
    create: createDamageActor({ ...damageOptions, raft: () => refs.raft, nameOf }),
  });
  const outcomes = new OutcomeCounter(metrics, {
    fires: 'carillon_server_fires_total',
    runs: 'carillon_server_runs_total',
  });
  storage.onDamage = (found) => damage.send({ type: 'damaged', ...found });
  // The main thread's monitor does the reporting.
  const diskSpace = new DiskSpaceMonitor({
    disk,
    minFreeBytes: options.minFreeBytes,
    metrics: { gauge: () => {} },
    log: silentLog,
  });
  system.spawn<ScrubMessage>({
    name: 'scrub',
    create: createScrubActor({ storage: () => storage, meta: () => state.meta, diskSpace }),
  });
  const stateActor = system.spawn<StateMessage, StoredAnswer>({
    name: 'state',
    ...LARGE_MAILBOX,
    create: createStateActor({
      state,
      storageName: () => storageName,
      raft: () => refs.raft,
      leader: () => refs.scheduler,
      backend: () => backend,
      calls: () => refs.calls,
      onConfiguration: (update) => {
        configuration = update;
        time.follow(update.configuration.voters);
      },
      atTurnEnd: (run) => system.atTurnEnd(run),
      onNoted: (note) => comparison.send({ type: 'noted', note, storage: storageName }),
      onApplied(entry, events) {
        outcomes.countEntry(events, clock.now() - state.meta.loggedMs);
        onApplied?.(state, entry, events);
      },
    }),
  });
  const raft = system.spawn<RaftMessage, RaftAnswer>({
    name: 'raft',
    ...LARGE_MAILBOX,
    create: createRaftActor({
      nodeId: self.node,
      logStore,
      appliedIndex: state.meta.appliedIndex,
      send: (to, channel, body) => transport?.send(to, channel, body),
      listener: stateActor,
      snapshotPort,
      metrics: system.metrics,
      log: system.log,
      nameOf,
      isDiskLow: () => state.meta.shortage !== undefined,
      ...probes.raft,
    }),
  });
  refs.raft = raft;
  const scheduler = system.spawn<SchedulerMessage<FromNode>, CompleteAnswer>({
    name: 'scheduler',
    ...LARGE_MAILBOX,
    create: createSchedulerActor({
      state,
      schedules,
      raft,
      time,
      messenger,
      downMs: timing.leaseMs + timing.marginMs,
      genesis: self,
      dispatcher: (leader, surroundings) =>
        new Dispatcher({
          ...surroundings,
          node: self.node,
          state,
          time,
          leader,
          toNode: (node, message, onUnheard) => {
            const route = addressed(node, state.get(keys.node(node))?.via, unsealedFor(node, message));
            if (route.to === self.node) return executor.send(route.message);
            // Tell the transport the node's restart count: after a restart, the node may never have contacted this
            // server.
            const boot = state.get(keys.node(route.to))?.boot;
            if (boot !== undefined) transport?.recordBoot(route.to, boot);
            const body = encodeFrame(route.message);
            const hasPayload = message.type === 'execute' && message.items[0]?.payload !== undefined;
            // An order whose first fragment reached nobody cannot start.
            for (const [index, frame] of (hasPayload ? fragmentsOf(body) : [body]).entries())
              transport?.send(route.to, 'exec', frame, index === 0 ? onUnheard : undefined);
          },
          toAllNodes: (message) => {
            executor.send(message);
            transport?.broadcast('leader', encodeFrame(message));
          },
          // An uncommitted membership change may still be rolled back.
          servers: () => (configuration?.isCommitted === true ? serversOf(configuration.configuration) : null),
          voters: () => configuration?.configuration.voters ?? self.voters,
          leaseMs: timing.leaseMs,
          marginMs: timing.marginMs,
        }),
    }),
  });
  refs.scheduler = scheduler;
  const forwards = new Forwarder({
    scheduler,
    calls: () => refs.calls,
    send: (server, frame) => transport?.send(server, 'forward', frame),
    atTurnEnd: (run) => system.atTurnEnd(run),
  });
  const calls = system.spawn<CallsMessage, CallsAnswer>({
    name: 'calls',
    ...LARGE_MAILBOX,
    create: createCallsActor({
      node: self.node,
      state,
      scheduler,
      raft,
      onAttended(isAttended) {
        raft.send({ type: 'attended', isAttended });
        stateActor.send({ type: 'attended', isAttended });
      },
      toServer: (server, message) => forwards.send(server, message),
      nameOf,
      removeGoneAfterMs: timing.removeGoneAfterMs,
    }),
  });
  refs.calls = calls;
  return {
    raft,
    calls,
    forwards,
    scheduler,
    comparison,
    damage,
    stateActor,
    state,
    async stop() {
      snapshotPort.close();
      // After a fatal error the state may contain a partly applied entry, so it must not be flushed.
      if (system.isHalted) return;
      // Flush once more, because the other servers kept committing entries while this one was shutting down.
      const error = await new Promise<Error | null>((resolve) => state.flushLast(resolve));
      // Without this marker, the next start verifies every row.
      if (error === null) await recordCleanStop(disk, storageName, state.storage);
    },
  };
}

/** Warns of log corruption. The disk needs checking even if the damaged entries were no longer needed. */
function warnOfCorruption(damage: Journal['damage'], isWounded: boolean, log: Log): void {
  if (damage.length === 0) return;
  const locations = damage.slice(0, DAMAGE_SHOWN_MAX).map(({ where }) => where);
  const rest = damage.length > locations.length ? `; and ${damage.length - locations.length} more` : '';
  const impact = isWounded ? '' : '. Nothing that is still needed was lost';
  log.warn(`raft log: ${locations.join('; ')}${rest}${impact}. Check the disk`);
}

const DAMAGE_SHOWN_MAX = 5;

/** A lost log is never recreated: a server that forgot its votes could vote twice in one term. */
function lostLogError(directory: string, name: string): CodedError {
  return new CodedError(
    'directory-unusable',
    `${directory} has lost its log and its ballot, so this server no longer knows how it voted and must not ` +
      `vote again. Start it with an empty directory, and run: carillon cluster replace ${name}. If it is the only server ` +
      'of its cluster, restore the whole directory from a backup',
  );
}

/** Warns of data lost from the log or the state. Throws if there is no other voter to recover it from. */
function checkDataLoss(logStore: LogStore, state: SnapshotMeta, node: string, log: Log): void {
  const { woundText, base } = logStore;
  const stateText =
    state.index < base.index
      ? `the state ends at entry ${state.index}, and the log begins after entry ${base.index}`
      : null;
  const found = woundText ?? stateText;
  if (found !== null && isOnlyVoter(logStore, node)) throw onlyVoterError(found, logStore, state);
  if (woundText !== null)
    log.warn(`${woundText}. This server will not vote until it has recovered the log from its peers`);
  if (stateText !== null)
    log.warn(`${stateText}. This server cannot lead until it has received a snapshot from the leader`);
}

function isOnlyVoter({ configurations }: LogStore, node: string): boolean {
  const newest = configurations.at(-1)?.configuration;
  return newest !== undefined && votesAlone(newest, node);
}

function onlyVoterError(found: string, { base }: LogStore, state: SnapshotMeta): CodedError {
  const recovery =
    state.index >= base.index && state.index > 0
      ? 'to continue from its state, copy the data directory and run carillon cluster recover --data-dir DIRECTORY. If that fails, '
      : '';
  return new CodedError(
    'directory-unusable',
    `${found}. This server is the only voter, so no other has the lost data: ${recovery}${RESTORE_REMEDY}`,
  );
}

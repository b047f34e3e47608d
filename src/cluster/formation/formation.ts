/**
 * Node start-up: checks that no other node conflicts with this one (`conflict-rules.ts`), founds or joins a cluster
 * (`formation-rules.ts`), and then keeps listening for the life of the process (`presence.ts`).
 *
 *     open discovery → listen for 300 ms and one round trip → [no cluster yet: form one] → run
 *
 * A loop polls every 50 ms and takes at most one step, so at most one write is in flight, and state is announced only
 * after it is durable. Only `signal` ends the wait; the log tells the operator what to do.
 */

import { type Clock, pauseOn } from '../../base/clock.ts';
import { CodedError, ignoringStopped, unreachable } from '../../base/errors.ts';
import { offeredLevel } from '../../base/offered-level.ts';
import type { Log } from '../../base/telemetry.ts';
import { isSuccessor } from '../discovery/announcement.ts';
import { openBootHistory } from '../discovery/boot-history.ts';
import { checkLevels, checkStart } from '../discovery/conflict-rules.ts';
import { type ParticipantOptions, Presence } from '../discovery/presence.ts';
import { FORMER_MAX, type Identity, type IdentityFiles, joinCluster, saveIdentity, savePromise } from '../identity.ts';
import {
  bootstrappingServers,
  type Decision,
  decideAgent,
  decideServer,
  type FormationView,
  type JoinProbe,
  RECENT_PEER_MS,
  serverOfReplacement,
} from './formation-rules.ts';

export interface Formation {
  readonly clusterUuid: string;
  /** The voters' node IDs, ascending. On a server, these are the founding voters. */
  readonly voters: readonly string[];
  /** Every voter offers at least this server's feature level, so a new cluster can start at it. */
  readonly isLevelKnown?: true;
}

export interface FormationOptions extends ParticipantOptions {
  readonly files: IdentityFiles;
  /** The NATS address, for use in messages. */
  readonly natsAddress: string;
  /** Returns why NATS is unreachable, if known. */
  readonly natsProblem?: () => string | undefined;
  /** Set on an agent with an identity, which may move to another cluster. Deletes its records of the old one's attempts. */
  readonly discardWork?: () => Promise<void>;
  /** Returns which servers currently answer at the configured join addresses. */
  readonly meeting?: () => JoinProbe;
  /** Returns a new random ID of 32 hex characters. */
  readonly mint: () => string;
  /** Called repeatedly with what the node is waiting for. `isAlone`: no member of a cluster is reachable. */
  readonly onWaiting?: (reason: string, isAlone: boolean) => void;
  readonly signal: AbortSignal;
  /** Called once if the process must stop after start-up, because a newer one replaced it or the disk failed. */
  readonly onMustStop: (error: unknown) => void;
}

export interface Formed {
  readonly identity: Identity;
  readonly formation: Formation;
  readonly presence: Presence;
}

/**
 * Resolves once the node knows its cluster and may run in it. Rejects if it may not (`foreign-directory`,
 * `directory-unusable`), if its disk fails, or if `signal` is aborted.
 */
export async function formOrJoin(options: FormationOptions): Promise<Formed> {
  const { isServer, files } = options;
  const onMustStop = once(options.onMustStop);
  const remembered = isServer ? { bootHistory: await openBootHistory(files, onMustStop) } : {};
  const presence = new Presence({ ...options, ...remembered, life: options.mint(), onMustStop });
  // Announce at once that a new cluster has no jobs. Otherwise a starting server that has jobs would exit in its
  // favour.
  if (options.identity.clusterUuid === null) presence.hadJobs = () => false;
  try {
    await listen(options, presence).catch((error: unknown) => undoBoot(options, presence, error));
    const formation = knownFormation(presence.identity, isServer) ?? (await form(options, presence));
    presence.update({ stage: 'running' });
    if (!isServer) watchVoters({ ...options, onMustStop }, presence);
    const { identity, peers } = presence;
    const knowsLevel = (voter: string): boolean =>
      voter === identity.nodeId || offeredLevel(peers.get(voter)?.here ?? { knownLevel: 0 }) >= offeredLevel(options);
    const level = formation.voters.every(knowsLevel) ? { isLevelKnown: true as const } : {};
    return { identity, formation: { ...formation, ...level }, presence };
  } catch (error) {
    presence.close();
    throw error;
  }
}

const POLL_MS = 50;
const LISTEN_MS = 300;
/** How long an agent waits for a server of its own cluster before it moves to another. */
const OWN_CLUSTER_MS = 3_000;
const CONNECT_MS = 1_000;
/** The waiting reason is logged every `LOG_REPEAT_MS`, or after `LOG_CHANGED_MS` if it has changed. */
const LOG_REPEAT_MS = 5_000;
const LOG_CHANGED_MS = 1_000;

/** A server that founded a single-server cluster may have no stored voters. */
function knownFormation({ clusterUuid, voters, nodeId }: Identity, isServer: boolean): Formation | undefined {
  if (clusterUuid === null) return undefined;
  if (voters !== null) return { clusterUuid, voters };
  return isServer ? { clusterUuid, voters: [nodeId] } : undefined;
}

/**
 * Undoes the boot increment of a start that was rejected. Otherwise repeated starts would let a rolled-back directory
 * catch up and be admitted, and let a copy overtake the original.
 */
async function undoBoot({ files }: FormationOptions, { identity }: Presence, error: unknown): Promise<never> {
  if (error instanceof CodedError && identity.boot > 1)
    await saveIdentity(files, { ...identity, boot: identity.boot - 1 });
  throw error;
}

/** Listens until every live node has had time to answer. Starts over if the connection drops. */
async function listen(options: FormationOptions, presence: Presence): Promise<void> {
  const { discovery, clock, natsAddress } = options;
  const waiting = new WaitLogger(options);
  const sinceMs = clock.monotonic();
  let openSinceMs: number | undefined;
  for (;;) {
    const nowMs = clock.monotonic();
    const isSettled = await followSuccessor(options, presence, nowMs, nowMs - (openSinceMs ?? nowMs));
    if (isSettled) rejectOnConflict(options, presence, nowMs);
    if (!discovery.isOpen) openSinceMs = undefined;
    else if (openSinceMs === undefined) {
      openSinceMs = nowMs;
      // Announce again now: anything sent before the connection was up is lost.
      presence.update({});
    }
    if (isSettled && openSinceMs !== undefined && nowMs - openSinceMs >= LISTEN_MS && presence.echoMs >= openSinceMs)
      return;
    // Log only unusual delays, not the first connection or the normal 300 ms.
    if (openSinceMs === undefined) {
      if (nowMs - sinceMs >= CONNECT_MS) waiting.report(describeNatsOutage(options), true);
    } else if (nowMs - openSinceMs >= LOG_REPEAT_MS)
      waiting.report(`no messages arrive from NATS at ${natsAddress}, not even this node's own`, true);
    await pause(options);
  }
}

/**
 * Moves an agent to the successor cluster if its own was recovered from one server, or restored from a backup.
 * Returns false if it is too early to decide.
 */
async function followSuccessor(
  { isServer, files, log, discardWork }: FormationOptions,
  presence: Presence,
  nowMs: number,
  listenedMs: number,
): Promise<boolean> {
  const { identity } = presence;
  const heard = presence.peers.incarnationsWithin(RECENT_PEER_MS, nowMs);
  const successors = isServer ? [] : heard.filter(({ here }) => isSuccessor(identity, here));
  const recovered = successors.find(({ isProven, here }) => isProven && here.stage === 'running');
  // A starting server may still be rejected.
  if (recovered === undefined && successors.length > 0) return false;
  const peer = recovered ?? (discardWork && serverOfReplacement(identity, heard));
  if (peer === undefined) return true;
  if (recovered === undefined && listenedMs < OWN_CLUSTER_MS) return false;
  const message = recovered
    ? 'the cluster was recovered from one of its servers; joining the recovered cluster'
    : 'a new cluster has accepted the identity of this agent; joining it';
  log.info(message, { peer: peer.here.name });
  // The new cluster may use the same attempt IDs for other work.
  if (recovered === undefined) await discardWork?.();
  const { clusterUuid, voters } = peer.here;
  const formerUuids = [identity.clusterUuid ?? '', ...(identity.formerUuids ?? [])].slice(0, FORMER_MAX);
  presence.update({ identity: await saveIdentity(files, { ...identity, clusterUuid, formerUuids, voters }) });
  return true;
}

async function form(options: FormationOptions, presence: Presence): Promise<Formation> {
  const { discovery, clock } = options;
  const waiting = new WaitLogger(options);
  const settling = new StabilityTimer();
  const sinceMs = clock.monotonic();
  presence.update({ stage: 'forming' });
  for (;;) {
    const nowMs = clock.monotonic();
    rejectOnConflict(options, presence, nowMs);
    const decision: Decision = discovery.isOpen
      ? decide(options, presence, { settling, sinceMs, nowMs })
      : { type: 'wait', message: describeNatsOutage(options), needsHelp: true };
    if (decision.type === 'wait') {
      const others = presence.peers.heardWithin(RECENT_PEER_MS, nowMs);
      waiting.report(decision.message, decision.needsHelp, !others.some(({ here }) => here.clusterUuid !== null));
    } else {
      const identity = await act(options, presence, decision);
      presence.update({ identity });
      const formation = decision.type === 'join' ? knownFormation(identity, options.isServer) : undefined;
      if (formation !== undefined) return formation;
    }
    await pause(options);
  }
}

function rejectOnConflict({ knownLevel }: FormationOptions, presence: Presence, nowMs: number): void {
  const heard = presence.peers.incarnationsWithin(RECENT_PEER_MS, nowMs);
  const refusal = checkStart(presence.standing, heard) ?? checkLevels(presence.identity, knownLevel, heard);
  if (refusal !== undefined) throw new CodedError(refusal.code, refusal.message);
}

interface Progress {
  readonly settling: StabilityTimer;
  readonly sinceMs: number;
  readonly nowMs: number;
}

function decide(options: FormationOptions, presence: Presence, { settling, sinceMs, nowMs }: Progress): Decision {
  const { nodeId, nodeName, clusterName, clusterUuid, promise } = presence.identity;
  const peers = presence.peers.heardWithin(RECENT_PEER_MS, nowMs);
  if (!options.isServer) return decideAgent(peers, clusterName, clusterUuid);
  const fresh = bootstrappingServers(peers).map((peer) => `${peer.nodeId} ${peer.here.expect}`);
  const view: FormationView = {
    nodeId,
    name: nodeName,
    clusterName,
    promise,
    expect: options.expect,
    ...(options.meeting === undefined ? {} : { meeting: options.meeting() }),
    directory: options.files.label,
    peers,
    lastOf: (other) => presence.peers.get(other),
    settledMs: settling.since(fresh.join(), nowMs),
    nowMs,
    sinceMs,
  };
  return decideServer(view);
}

function act(
  { files, log, mint, isServer }: FormationOptions,
  { identity }: Presence,
  decision: Exclude<Decision, { readonly type: 'wait' }>,
): Promise<Identity> {
  switch (decision.type) {
    case 'propose': {
      const { voters } = decision;
      log.info(`proposing a cluster of size ${voters.length}`);
      return savePromise(files, identity, { clusterUuid: mint(), voters, proposer: identity.nodeId });
    }
    case 'promise':
      return savePromise(files, identity, decision.promise);
    case 'join':
      log.info(`joining cluster ${identity.clusterName} (${decision.clusterUuid})`);
      // Write `hadJobs` together with the uuid, so that an empty cluster is known to be empty after any restart.
      return joinCluster(
        files,
        isServer ? { ...identity, hadJobs: false } : identity,
        decision.clusterUuid,
        decision.voters,
      );
    case 'refuse':
      throw new CodedError(decision.refusal.code, decision.refusal.message);
    default:
      return unreachable(decision);
  }
}

async function pause({ clock, signal }: FormationOptions): Promise<void> {
  signal.throwIfAborted();
  await pauseOn(clock, POLL_MS);
  signal.throwIfAborted();
}

function describeNatsOutage({ natsAddress, natsProblem }: FormationOptions): string {
  const problem = natsProblem?.();
  const why = problem === undefined ? '' : `: ${problem}`;
  return `NATS at ${natsAddress} is not reachable; retrying${why}`;
}

function once(run: (error: unknown) => void): (error: unknown) => void {
  let isCalled = false;
  return (error) => {
    if (isCalled) return;
    isCalled = true;
    run(error);
  };
}

class StabilityTimer {
  #key: string | undefined;
  #sinceMs = 0;

  since(key: string, nowMs: number): number {
    if (key !== this.#key) {
      this.#key = key;
      this.#sinceMs = nowMs;
    }
    return nowMs - this.#sinceMs;
  }
}

class WaitLogger {
  readonly #log: Log;
  readonly #clock: Clock;
  readonly #onWaiting: (reason: string, isAlone: boolean) => void;
  #lastMessage = '';
  #loggedMs = Number.NEGATIVE_INFINITY;

  constructor({ log, clock, onWaiting = () => {} }: FormationOptions) {
    this.#log = log;
    this.#clock = clock;
    this.#onWaiting = onWaiting;
  }

  report(message: string, needsHelp: boolean, isAlone = false): void {
    this.#onWaiting(message, isAlone);
    const silentMs = this.#clock.monotonic() - this.#loggedMs;
    if (silentMs < (message === this.#lastMessage ? LOG_REPEAT_MS : LOG_CHANGED_MS)) return;
    this.#lastMessage = message;
    this.#loggedMs = this.#clock.monotonic();
    if (needsHelp) this.#log.warn(message);
    else this.#log.info(message);
  }
}

/** Persists the current voters on a running agent. Checks once per heartbeat, so peers cannot force more writes. */
function watchVoters({ files, onMustStop }: FormationOptions, presence: Presence): void {
  let isChecking = false;
  check();
  presence.onBeat(check);

  function check(): void {
    if (isChecking) return;
    isChecking = true;
    saveVoters()
      .catch(ignoringStopped(onMustStop))
      .finally(() => {
        isChecking = false;
      });
  }

  async function saveVoters(): Promise<void> {
    const { identity } = presence;
    const { clusterUuid } = identity;
    const voters = announcedVoters(presence);
    if (clusterUuid === null || voters === undefined || voters.join() === identity.voters?.join()) return;
    presence.update({ identity: await joinCluster(files, identity, clusterUuid, voters) });
  }
}

/** Returns the voters according to the server with the newest membership; ties go to the latest announcement. */
function announcedVoters({ peerServers }: Presence): readonly string[] | undefined {
  const [newest] = peerServers.toSorted(
    (left, right) => right.here.membershipIndex - left.here.membershipIndex || right.heardMs - left.heardMs,
  );
  return newest?.here.voters ?? undefined;
}

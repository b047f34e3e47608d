/**
 * How a node finds its place: it listens whether it may exist (`presence-rules.ts`), then founds or finds its cluster
 * (`formation-rules.ts`), and goes on listening for as long as it lives (`presence.ts`).
 *
 *     open the hall → listen 300 ms and one word there and back → [no cluster yet: form] → run
 *
 * A loop looks at what was heard every 50 ms and takes at most one step: so at most one write is under way, and what
 * is durable is said only after it is. Waiting has no end but `signal`: an operator has to act, and is told what to do.
 */
import { CodedError, unreachable } from '../base/errors.ts';
import { pauseOn } from '../base/pause-on.ts';
import type { Log } from '../base/telemetry.ts';
import type { Clock } from '../base/time.ts';
import {
  type Decision,
  decideAgent,
  decideServer,
  type FormationView,
  freshServers,
  HEARD_MS,
  type Meeting,
} from './formation-rules.ts';
import type { Hall } from './hall.ts';
import { openHeardBoots } from './heard-boots.ts';
import { FORMER_MAX, type Identity, type IdentityFiles, joinCluster, keepPromise, saveIdentity } from './identity.ts';
import { Presence } from './presence.ts';
import { judgeStart } from './presence-rules.ts';
import { isSuccessor } from './successor.ts';

export interface Formation {
  readonly clusterUuid: string;
  /** nodeIds of the servers that vote, ascending; on a server those of the genesis. */
  readonly voters: readonly string[];
}

export interface FormationOptions {
  /** Of this boot of this node; nobody else listens to it. Stays open, whatever happens here. */
  readonly hall: Hall;
  /** Just opened, so with a boot of its own. */
  readonly identity: Identity;
  readonly files: IdentityFiles;
  readonly isServer: boolean;
  /** The highest feature level that this build knows. */
  readonly knownLevel: number;
  /** Where NATS is, for people. */
  readonly natsAddress: string;
  /** Why it is not reached now, as far as that is known. */
  readonly natsProblem?: () => string | undefined;
  /** How many servers found the cluster together; null: this node founds none. Ignored once there is a cluster. */
  readonly expect: number | null;
  /** As in `Here`. */
  readonly natsPeer?: string;
  /** Of now; as in `FormationView`. */
  readonly meeting?: () => Meeting;
  readonly clock: Clock;
  readonly log: Log;
  /** A new random id: 32 hex characters. */
  readonly mint: () => string;
  /** What the node waits for, in words for people, again and again; and whether no server of a cluster is there to be asked. */
  readonly onWaiting?: (reason: string, isAlone: boolean) => void;
  /** Breaks the waiting off with its reason. */
  readonly signal: AbortSignal;
  /** After the start: this life must end, since a newer one runs or its disk failed. Called once. */
  readonly onMustStop: (error: unknown) => void;
  /** As in `PresenceOptions`, from the first word on. */
  readonly onLife?: (nodeId: string, boot: number) => void;
}

export interface Formed {
  readonly identity: Identity;
  readonly formation: Formation;
  readonly presence: Presence;
}

/**
 * Resolves when the node knows its cluster and may run in it; rejects when it may not (`foreign-directory`,
 * `directory-unusable`), when its disk fails, or with the reason of `signal`.
 */
export async function formOrJoin(options: FormationOptions): Promise<Formed> {
  const { isServer, files } = options;
  const onMustStop = once(options.onMustStop);
  const remembered = isServer ? { heardBoots: await openHeardBoots(files, onMustStop) } : {};
  const presence = new Presence({ ...options, ...remembered, life: options.mint(), onMustStop });
  // Until its state says more. The first word of a new cluster must say so: a server with jobs that starts would give way to it.
  if (options.identity.clusterUuid === null) presence.hadJobs = () => false;
  try {
    await listen(options, presence).catch((error: unknown) => giveBootBack(options, presence, error));
    const formation = knownFormation(presence.identity, isServer) ?? (await form(options, presence));
    presence.become({ stage: 'running' });
    if (!isServer) watchVoters({ ...options, onMustStop }, presence);
    return { identity: presence.identity, formation, presence };
  } catch (error) {
    presence.close();
    throw error;
  }
}

const LOOK_MS = 50;
const LISTEN_MS = 300;
const CONNECT_MS = 1_000;
/** What a node waits for is said so often, and sooner when it has changed. */
const SAY_AGAIN_MS = 5_000;
const SAY_CHANGED_MS = 1_000;

/** A server that founded its cluster alone, before there were others, has noted no voters. */
function knownFormation({ clusterUuid, voters, nodeId }: Identity, isServer: boolean): Formation | undefined {
  if (clusterUuid === null) return undefined;
  if (voters !== null) return { clusterUuid, voters };
  return isServer ? { clusterUuid, voters: [nodeId] } : undefined;
}

/**
 * A life that was refused before it was anybody gives its boot back: else a directory that was rolled back would be let
 * in at one of the next starts, once its counter has caught up, and a copy would overtake the directory itself.
 */
async function giveBootBack({ files }: FormationOptions, { identity }: Presence, error: unknown): Promise<never> {
  if (error instanceof CodedError && identity.boot > 1)
    await saveIdentity(files, { ...identity, boot: identity.boot - 1 });
  throw error;
}

/** Until whoever lives could have answered. A hall that closes meanwhile begins it anew. */
async function listen(options: FormationOptions, presence: Presence): Promise<void> {
  const { hall, clock, natsAddress } = options;
  const waiting = new WaitingLines(options);
  const sinceMs = clock.monotonic();
  let openSinceMs: number | undefined;
  for (;;) {
    const nowMs = clock.monotonic();
    await follow(options, presence, nowMs);
    refuseDuplicate(presence, nowMs);
    if (!hall.isOpen) openSinceMs = undefined;
    else if (openSinceMs === undefined) {
      openSinceMs = nowMs;
      // Asks at once: what was said before the hall was open is lost.
      presence.become({});
    }
    if (openSinceMs !== undefined && nowMs - openSinceMs >= LISTEN_MS && presence.echoMs >= openSinceMs) return;
    // What takes long is worth a line; the first connection and the usual third of a second are not.
    if (openSinceMs === undefined) {
      if (nowMs - sinceMs >= CONNECT_MS) waiting.say(noHall(options), true);
    } else if (nowMs - openSinceMs >= SAY_AGAIN_MS)
      waiting.say(`hears nothing by NATS at ${natsAddress}, not even itself`, true);
    await pause(options);
  }
}

/** The cluster of an agent was brought back from one of its servers: the agent belongs to that one now. */
async function follow({ isServer, files, log }: FormationOptions, presence: Presence, nowMs: number): Promise<void> {
  const { identity } = presence;
  const heard = presence.peers.livesWithin(HEARD_MS, nowMs);
  const peer = isServer
    ? undefined
    : heard.find(({ isProven, here }) => isProven && here.stage === 'running' && isSuccessor(identity, here));
  if (peer === undefined) return;
  log.info('the cluster was recovered from one of its servers, and this agent follows', { peer: peer.here.name });
  const { clusterUuid, voters } = peer.here;
  const formerUuids = [identity.clusterUuid ?? '', ...(identity.formerUuids ?? [])].slice(0, FORMER_MAX);
  presence.become({ identity: await saveIdentity(files, { ...identity, clusterUuid, formerUuids, voters }) });
}

async function form(options: FormationOptions, presence: Presence): Promise<Formation> {
  const { hall, clock } = options;
  const waiting = new WaitingLines(options);
  const settling = new Settling();
  const sinceMs = clock.monotonic();
  presence.become({ stage: 'forming' });
  for (;;) {
    const nowMs = clock.monotonic();
    refuseDuplicate(presence, nowMs);
    const decision: Decision = hall.isOpen
      ? decide(options, presence, { settling, sinceMs, nowMs })
      : { type: 'wait', message: noHall(options), needsHelp: true };
    if (decision.type === 'wait') {
      const others = presence.peers.heardWithin(HEARD_MS, nowMs);
      waiting.say(decision.message, decision.needsHelp, !others.some(({ here }) => here.clusterUuid !== null));
    } else {
      const identity = await act(options, presence, decision);
      presence.become({ identity });
      const formation = decision.type === 'join' ? knownFormation(identity, options.isServer) : undefined;
      if (formation !== undefined) return formation;
    }
    await pause(options);
  }
}

function refuseDuplicate(presence: Presence, nowMs: number): void {
  const refusal = judgeStart(presence.standing, presence.peers.livesWithin(HEARD_MS, nowMs));
  if (refusal !== undefined) throw new CodedError(refusal.code, refusal.message);
}

interface Progress {
  readonly settling: Settling;
  readonly sinceMs: number;
  readonly nowMs: number;
}

function decide(options: FormationOptions, presence: Presence, { settling, sinceMs, nowMs }: Progress): Decision {
  const { nodeId, nodeName, clusterName, clusterUuid, promise } = presence.identity;
  const peers = presence.peers.heardWithin(HEARD_MS, nowMs);
  if (!options.isServer) return decideAgent(peers, clusterName, clusterUuid);
  const fresh = freshServers(peers).map((peer) => `${peer.nodeId} ${peer.here.expect}`);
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
      log.info(`proposes a cluster of ${voters.length}`);
      return keepPromise(files, identity, { clusterUuid: mint(), voters, proposer: identity.nodeId });
    }
    case 'promise':
      return keepPromise(files, identity, decision.promise);
    case 'join':
      log.info(`joins cluster ${identity.clusterName} (${decision.clusterUuid})`);
      // In one write with the uuid, so that no restart finds an empty cluster that does not say so.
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
  await pauseOn(clock, LOOK_MS);
  signal.throwIfAborted();
}

function noHall({ natsAddress, natsProblem }: FormationOptions): string {
  const problem = natsProblem?.();
  const why = problem === undefined ? '' : `: ${problem}`;
  return `NATS at ${natsAddress} is not reachable; waits for it${why}`;
}

function once(run: (error: unknown) => void): (error: unknown) => void {
  let isCalled = false;
  return (error) => {
    if (isCalled) return;
    isCalled = true;
    run(error);
  };
}

/** For how long a set has been the same. */
class Settling {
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

/** What the node waits for, said as often as a person wants to read it. */
class WaitingLines {
  readonly #log: Log;
  readonly #clock: Clock;
  readonly #onWaiting: (reason: string, isAlone: boolean) => void;
  #said = '';
  #saidMs = Number.NEGATIVE_INFINITY;

  constructor({ log, clock, onWaiting = () => {} }: FormationOptions) {
    this.#log = log;
    this.#clock = clock;
    this.#onWaiting = onWaiting;
  }

  say(message: string, needsHelp: boolean, isAlone = false): void {
    this.#onWaiting(message, isAlone);
    const silentMs = this.#clock.monotonic() - this.#saidMs;
    if (silentMs < (message === this.#said ? SAY_AGAIN_MS : SAY_CHANGED_MS)) return;
    this.#said = message;
    this.#saidMs = this.#clock.monotonic();
    if (needsHelp) this.#log.warn(message);
    else this.#log.info(message);
  }
}

/** Notes, on an agent that runs, which servers vote by now: one look a beat, so that nobody can make it write more. */
function watchVoters({ files, onMustStop }: FormationOptions, presence: Presence): void {
  let isLooking = false;
  look();
  presence.onBeat(look);

  function look(): void {
    if (isLooking) return;
    isLooking = true;
    note()
      .catch(onMustStop)
      .finally(() => {
        isLooking = false;
      });
  }

  async function note(): Promise<void> {
    const { identity } = presence;
    const { clusterUuid } = identity;
    const voters = votersHeard(presence);
    if (clusterUuid === null || voters === undefined || voters.join() === identity.voters?.join()) return;
    presence.become({ identity: await joinCluster(files, identity, clusterUuid, voters) });
  }
}

/** What the server of this cluster says that knows the newest membership; of several the one that spoke last. */
function votersHeard({ fellowServers }: Presence): readonly string[] | undefined {
  const [newest] = fellowServers.toSorted(
    (left, right) => right.here.membershipIndex - left.here.membershipIndex || right.heardMs - left.heardMs,
  );
  return newest?.here.voters ?? undefined;
}

/** Announcements are the messages in which nodes describe themselves, to find each other and detect conflicts. */
import { sha256Hex } from '../../base/hash.ts';
import { areVoters, type GenesisPromise, type Identity, isPromise } from '../identity.ts';
import { isId } from '../transport/envelope.ts';
import { decodeFrame, encodeFrame } from '../transport/json-frame.ts';
import { type LinkReport, readLinkReport } from './link-report.ts';

/**
 * The start-up stage of an incarnation (one process of a node). `starting`: checking for conflicts. `forming`: waiting
 * for its cluster. `running`: working as a member of the cluster.
 */
export type Stage = 'starting' | 'forming' | 'running';

/** A node's description of itself. Its ID and boot number (its count of process starts) are in the envelope. */
export interface Announcement {
  /** A random ID of this process. It tells apart two nodes that were started from copies of one data directory. */
  readonly life: string;
  readonly name: string;
  readonly isServer: boolean;
  /** The highest feature level that the sender's build supports. */
  readonly knownLevel: number;
  /** The sender's `hold-feature-level`, if set. */
  readonly heldLevel?: number;
  readonly stage: Stage;
  /** Asks the other nodes to announce themselves now. */
  readonly asks: boolean;
  readonly clusterUuid: string | null;
  /** The voters' node IDs, ascending. */
  readonly voters: readonly string[] | null;
  /** The node IDs of non-voting servers, ascending. */
  readonly learners: readonly string[];
  /** Log index of that membership. 0 if the sender has not read its log yet, so the lists may be stale. */
  readonly membershipIndex: number;
  /** In the order of `voters`; '' for an unknown name. */
  readonly voterNames: readonly string[];
  /** The number of founding servers that the sender expects; null if it does not bootstrap. */
  readonly expect: number | null;
  readonly promise: GenesisPromise | null;
  /** Whether its cluster has ever had jobs. Absent if the sender does not know yet. */
  readonly hadJobs?: boolean;
  /** Replies to the nodes that have asked since the previous announcement. */
  readonly answers: readonly Answer[];
  /** `host:port` of the sender's embedded `nats-server`. */
  readonly natsPeer?: string;
  /** The `encryption` setting of a server with an embedded `nats-server`. */
  readonly encryption?: string;
  /** The sender has no `job-user`, and its jobs can read the cluster key or the admin token. */
  readonly isExposed?: true;
  /** The state of the sender's links. Absent with an external NATS. */
  readonly links?: LinkReport;
  /** `host:port` of the sender's API, if it has changed since the sender started. */
  readonly newAddress?: string;
  /** The sender's wall clock. Absent for an agent that has an identity. */
  readonly wallMs?: number;
}

export interface Answer {
  readonly nodeId: string;
  /** The incarnation that asked. An answer proves to it that the sender was alive after it started. */
  readonly life: string;
  /** The highest boot number of the asking node that the sender has seen past the starting stage; 0 if none. */
  readonly known: number;
}

/** The most answers in one announcement. Nodes that get none ask again. */
export const ANSWERS_MAX = 64;

export function encodeAnnouncement(announcement: Announcement): Uint8Array {
  return encodeFrame({ type: 'here', ...announcement });
}

/** Returns undefined for an invalid announcement. Every field is validated, since discovery may be unauthenticated. */
export function decodeAnnouncement(body: Uint8Array): Announcement | undefined {
  const value = decodeFrame(body);
  if (typeof value !== 'object' || value === null) return undefined;
  const fields = value as Record<string, unknown>;
  const { type, life, name, isServer, stage, asks, clusterUuid, voters, voterNames, expect, promise, answers } = fields;
  const { hadJobs, learners, membershipIndex, knownLevel } = fields;
  const isValid =
    type === 'here' &&
    isIdText(life) &&
    isName(name) &&
    typeof isServer === 'boolean' &&
    isCount(knownLevel) &&
    (fields['heldLevel'] === undefined || isCount(fields['heldLevel'])) &&
    (stage === 'starting' || stage === 'forming' || stage === 'running') &&
    typeof asks === 'boolean' &&
    (clusterUuid === null || isIdText(clusterUuid)) &&
    (voters === null || areVoters(voters)) &&
    (isListOf(learners, 0, isIdText) || areVoters(learners)) &&
    (membershipIndex === 0 || (Number.isSafeInteger(membershipIndex) && (membershipIndex as number) > 0)) &&
    isListOf(voterNames, voters?.length ?? 0, (entry) => entry === '' || isName(entry)) &&
    (expect === null || isCount(expect)) &&
    (promise === null || isPromise(promise)) &&
    (hadJobs === undefined || typeof hadJobs === 'boolean') &&
    isListOf(answers, ANSWERS_MAX, isAnswer) &&
    (fields['wallMs'] === undefined || Number.isFinite(fields['wallMs'])) &&
    (fields['natsPeer'] === undefined || isPeerAddress(fields['natsPeer'])) &&
    (fields['encryption'] === undefined || isName(fields['encryption'])) &&
    (fields['isExposed'] === undefined || fields['isExposed'] === true) &&
    (fields['newAddress'] === undefined || isPeerAddress(fields['newAddress']));
  if (!isValid) return undefined;
  const links = fields['links'] === undefined ? {} : { links: readLinkReport(fields['links']) };
  return { ...fields, ...links } as unknown as Announcement;
}

/**
 * Rebuilds the announcement of an agent that has an identity, without the fields by which it could pose as another node
 * or stop one from starting. Returns undefined if it is invalid.
 */
export function restrictAnnouncement(body: Uint8Array, name: string): Uint8Array | undefined {
  const here = decodeAnnouncement(body);
  if (here === undefined) return undefined;
  const { life, knownLevel, stage, asks, clusterUuid, links } = here;
  return encodeAnnouncement({
    ...{ life, name, isServer: false, knownLevel, stage, asks, clusterUuid, ...(links === undefined ? {} : { links }) },
    ...{ voters: null, learners: [], membershipIndex: 0, voterNames: [], expect: null, promise: null, answers: [] },
  });
}

export function isPeerAddress(value: unknown): value is string {
  return typeof value === 'string' && /^[^\s/@,]{1,255}:\d{1,5}$/.test(value);
}

function isAnswer(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  const { nodeId, life, known } = value as Record<string, unknown>;
  return isIdText(nodeId) && isIdText(life) && (known === 0 || isCount(known));
}

function isIdText(value: unknown): boolean {
  return typeof value === 'string' && isId(value);
}

/** Enforce the node name syntax, since these names are written to logs. */
function isName(value: unknown): boolean {
  return typeof value === 'string' && /^[a-z0-9_-]{1,63}$/.test(value);
}

function isCount(value: unknown): boolean {
  return typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= 0xffff_ffff;
}

function isListOf(value: unknown, lengthMax: number, isEntry: (entry: unknown) => boolean): boolean {
  return Array.isArray(value) && value.length <= lengthMax && value.every(isEntry);
}

/**
 * Derives the uuid of a cluster that was recovered from one server. The uuid is new, so that old members cannot rejoin
 * by accident. It is a hash of the old uuid and the server's new node ID, so that agents can recognise the successor.
 */
export function successorUuid(clusterUuid: string, nodeId: string): string {
  return sha256Hex(`successor of ${clusterUuid} by ${nodeId}`).slice(0, clusterUuid.length);
}

/**
 * Whether the sender's cluster was recovered from this node's cluster or from one of its predecessors (a copy may have
 * been recovered twice). Returns false once the recovered server is no longer a voter.
 */
export function isSuccessor({ clusterUuid, formerUuids = [] }: Identity, here: Announcement): boolean {
  const { clusterUuid: other, voters, isServer } = here;
  if (clusterUuid === null || !isServer || other === null || other === clusterUuid || voters === null) return false;
  return [clusterUuid, ...formerUuids].some((uuid) => voters.some((voter) => successorUuid(uuid, voter) === other));
}

import { strict as assert } from 'node:assert';
import { CodedError } from '../base/errors.ts';
import { failsCrc, withCrc } from '../base/json/checked-json.ts';
import { tryParseJson } from '../base/json/try-parse.ts';
import { isId } from './transport/envelope.ts';

/** A node's identity. It is created with the data directory and stored in `node.json`. */
export interface Identity {
  readonly nodeId: string;
  /** Null until the node belongs to a cluster. */
  readonly clusterUuid: string | null;
  /** The earlier uuids of a cluster that went through disaster recovery, newest first. */
  readonly formerUuids?: readonly string[];
  /**
   * The voters' node IDs, or null if unknown. A server keeps the list from when it joined, which includes the server
   * itself only if it is a founder.
   */
  readonly voters: readonly string[] | null;
  /** The cluster that this server has committed to founding. Null if there is none, or once it has joined one. */
  readonly promise: GenesisPromise | null;
  /** True once this server has a Raft log. From then on, a missing log means that votes and entries were lost. */
  readonly hasLog: boolean;
  /** Servers only: whether the cluster has had jobs (`had-jobs.ts`). Absent if unknown. */
  readonly hadJobs?: boolean;
  readonly clusterName: string;
  readonly nodeName: string;
  /** The boot number: counts this node's process starts, from 1. Persisted before use, so it is never reused. */
  readonly boot: number;
}

/** A server's commitment to found this cluster and no other (`formation.ts`). */
export interface GenesisPromise {
  readonly clusterUuid: string;
  /** Node IDs, ascending. */
  readonly voters: readonly string[];
  /** The server that proposed the cluster, which is the first of the voters. */
  readonly proposer: string;
}

/** Longer voter lists are rejected as invalid. */
const VOTERS_MAX = 31;

export const FORMER_MAX = 8;

/** The subset of `Disk` (in `store/`) that identity needs. */
export interface IdentityFiles {
  readonly label: string;
  storageNames(): Promise<readonly string[]>;
  readFile(name: string): Promise<Uint8Array | undefined>;
  replaceFile(name: string, content: Uint8Array): Promise<void>;
}

export interface IdentityOptions {
  readonly clusterName: string;
  readonly nodeName: string;
  /** Returns a new random node ID of 32 hex characters. */
  readonly mint: () => string;
}

/**
 * Reads or creates the identity of a directory and increments its boot counter. Throws, without changing the directory,
 * if it belongs to another node or cluster, was written by a newer version, or is unreadable.
 */
export async function openIdentity(files: IdentityFiles, wanted: IdentityOptions): Promise<Identity> {
  const content = await files.readFile(FILE_NAME);
  if (content === undefined) return saveIdentity(files, await mint(files, wanted));
  const found = parse(content, files.label);
  // A directory without a cluster or promise may be renamed, for example after a start was rejected for its name.
  const isUnbound = found.clusterUuid === null && found.promise === null;
  if (!isUnbound) rejectForeign(found, wanted, files.label);
  assert(found.boot < BOOT_MAX, 'the boot counter is exhausted');
  const { clusterName, nodeName } = wanted;
  return saveIdentity(files, { ...found, clusterName, nodeName, boot: found.boot + 1 });
}

/** Reads the identity without incrementing the boot counter. Returns undefined if there is none. */
export async function readIdentity(files: IdentityFiles): Promise<Identity | undefined> {
  const content = await files.readFile(FILE_NAME);
  return content && parse(content, files.label);
}

/**
 * Binds a node to its cluster permanently; later calls only update the voters. One atomic write stores the uuid and
 * voters and clears the promise.
 */
export function joinCluster(
  files: IdentityFiles,
  identity: Identity,
  clusterUuid: string,
  voters: readonly string[] | null = null,
): Promise<Identity> {
  assert(isId(clusterUuid), `not a cluster uuid: ${clusterUuid}`);
  const sorted = voters === null ? null : [...voters].sort();
  assert(sorted === null || areVoters(sorted), `not voters: ${voters}`);
  const { clusterUuid: current } = identity;
  assert(current === null || current === clusterUuid, `node ${identity.nodeId} already belongs to cluster ${current}`);
  return saveIdentity(files, { ...identity, clusterUuid, voters: sorted, promise: null });
}

/** Persists a promise. It must not be announced before this resolves. */
export function savePromise(files: IdentityFiles, identity: Identity, promise: GenesisPromise): Promise<Identity> {
  assert(isPromise(promise), `not a promise: ${JSON.stringify(promise)}`);
  assert(identity.clusterUuid === null, `node ${identity.nodeId} already belongs to cluster ${identity.clusterUuid}`);
  const { promise: current } = identity;
  // A promise may only change to a proposer with a lower ID, which makes stale announcements safe
  // (`formation-rules.ts`).
  assert(
    current === null || promise.proposer <= current.proposer,
    `node ${identity.nodeId} is already committed to a proposer with a lower ID`,
  );
  return saveIdentity(files, { ...identity, promise });
}

/** Call once the log exists, and before any node relies on a vote or entry in it. */
export async function markHasLog(files: IdentityFiles, identity: Identity): Promise<Identity> {
  return identity.hasLog ? identity : saveIdentity(files, { ...identity, hasLog: true });
}

/** Rereads the file first, because `markHasLog` may have changed it since discovery got its copy. */
export async function saveHadJobs(files: IdentityFiles, hadJobs: boolean): Promise<void> {
  const identity = await readIdentity(files);
  assert(identity !== undefined, `${files.label} has no ${FILE_NAME}`);
  await saveIdentity(files, { ...identity, hadJobs });
}

/** Validates a voter list from a file or the network: non-empty, valid node IDs, ascending. */
export function areVoters(value: unknown): value is readonly string[] {
  if (!Array.isArray(value) || value.length === 0 || value.length > VOTERS_MAX) return false;
  return value.every((id, at) => typeof id === 'string' && isId(id) && (at === 0 || value[at - 1] < id));
}

export function isPromise(value: unknown): value is GenesisPromise {
  if (typeof value !== 'object' || value === null) return false;
  const { clusterUuid, voters, proposer } = value as Record<string, unknown>;
  return typeof clusterUuid === 'string' && isId(clusterUuid) && areVoters(voters) && voters[0] === proposer;
}

const FILE_NAME = 'node.json';
/** Format 2 adds `voters` and `promise`. Builds that would ignore a promise must not open it. */
const FORMAT = 2;
const FORMAT_MIN = 1;
const BOOT_MAX = 0xffff_ffff;

async function mint(files: IdentityFiles, { clusterName, nodeName, mint }: IdentityOptions): Promise<Identity> {
  const storages = await files.storageNames();
  if (storages.length > 0) {
    // A new node ID with an old log would vote twice, once under each ID.
    throw unusable(`${files.label} has data (${storages.join(', ')}) but no ${FILE_NAME}`, 'Restore the file');
  }
  const nodeId = mint();
  assert(isId(nodeId), `not a nodeId: ${nodeId}`);
  return { nodeId, clusterUuid: null, voters: null, promise: null, hasLog: false, clusterName, nodeName, boot: 1 };
}

export async function saveIdentity(files: IdentityFiles, identity: Identity): Promise<Identity> {
  const { nodeId, clusterUuid, formerUuids, voters, promise, hasLog, hadJobs, clusterName, nodeName, boot } = identity;
  const cluster = { clusterUuid, formerUuids, voters, promise, hasLog, hadJobs, clusterName };
  const text = JSON.stringify(withCrc({ format: FORMAT, nodeId, ...cluster, nodeName, boot }), null, 2);
  await files.replaceFile(FILE_NAME, new TextEncoder().encode(`${text}\n`));
  return identity;
}

function parse(content: Uint8Array, label: string): Identity {
  const fields = parseObject(content);
  const { format, nodeId, clusterUuid, clusterName, nodeName, boot } = fields ?? {};
  const { formerUuids, voters = null, promise = null, hasLog = false, hadJobs } = fields ?? {};
  if (typeof format === 'number' && format > FORMAT) {
    throw new CodedError(
      'newer-directory',
      `${label} was written by a newer version (format ${format}, this one reads up to ${FORMAT}); start that version`,
    );
  }
  const isUuid = clusterUuid === null || (typeof clusterUuid === 'string' && isId(clusterUuid));
  const isBoot = typeof boot === 'number' && Number.isInteger(boot) && boot >= 1 && boot <= BOOT_MAX;
  if (
    typeof format !== 'number' ||
    format < FORMAT_MIN ||
    typeof nodeId !== 'string' ||
    !isId(nodeId) ||
    !isUuid ||
    !(formerUuids === undefined || areIds(formerUuids)) ||
    !(voters === null || areVoters(voters)) ||
    !(promise === null || isPromise(promise)) ||
    typeof hasLog !== 'boolean' ||
    !(hadJobs === undefined || typeof hadJobs === 'boolean') ||
    typeof clusterName !== 'string' ||
    typeof nodeName !== 'string' ||
    !isBoot ||
    failsCrc(fields ?? {})
  ) {
    throw unusable(`${label}/${FILE_NAME} is not understood`, 'Restore it from a backup');
  }
  const former = formerUuids === undefined ? {} : { formerUuids };
  const jobs = hadJobs === undefined ? {} : { hadJobs };
  return { nodeId, clusterUuid, ...former, voters, promise, hasLog, ...jobs, clusterName, nodeName, boot };
}

function areIds(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((id) => typeof id === 'string' && isId(id));
}

/** The caller reports an error with the file name. */
function parseObject(content: Uint8Array): Record<string, unknown> | undefined {
  const value = tryParseJson(new TextDecoder().decode(content));
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : undefined;
}

export function rejectForeign(found: Identity, wanted: Omit<IdentityOptions, 'mint'>, label: string): void {
  const differences: string[] = [];
  if (found.clusterName !== wanted.clusterName) {
    differences.push(`of cluster ${found.clusterName}, not ${wanted.clusterName}`);
  }
  if (found.nodeName !== wanted.nodeName) differences.push(`of node ${found.nodeName}, not ${wanted.nodeName}`);
  if (differences.length === 0) return;
  throw new CodedError(
    'foreign-directory',
    `${label} is the data directory ${differences.join(' and ')}; start with its own names or choose another directory`,
  );
}

function unusable(what: string, remedy: string): CodedError {
  return new CodedError(
    'directory-unusable',
    `${what}. ${remedy}, or start with an empty directory as a new node; for one of several servers, then run carillon cluster replace. ` +
      'For a single server, then restore a backup, or the jobs saved by carillon backup FILE --jobs-only --data-dir OLD_DIRECTORY',
  );
}

/**
 * Migrates the data directory of a stopped server to level 17, once (docs/internals/data-formats.md).
 *
 *   single server           keeps its UUID; the log restarts at the migrated state
 *   most advanced server    the same, with a new UUID, which keeps every unmigrated directory out
 *   other servers           follow: they get that UUID and an empty log, so they can only elect the migrated server
 */
import { CodedError } from '../base/errors.ts';
import { successorUuid } from '../cluster/discovery/announcement.ts';
import { FORMER_MAX, type Identity, readIdentity } from '../cluster/identity.ts';
import { OLDEST_LEVEL } from '../scheduler/state/model/feature-level.ts';
import { FIRST_NAME, readStateNames } from '../scheduler/storage/state-names.ts';
import { RESTORE_REMEDY } from '../store/damage.ts';
import type { Disk } from '../store/disk.ts';
import { buildCopy, type MigrationOptions, removeCopies, withCopy } from './build-copy.ts';
import { commitCopy, resumeCommit } from './commit.ts';
import { type CurrentData, inspectDirectory, type OldData } from './inspect-directory.ts';
import { type Commit, isMarkedCurrent, markCurrent, savedFollowToken } from './markers.ts';
import {
  checkMostAdvanced,
  describePosition,
  type Position,
  readFollowToken,
  readPosition,
  writeFollowToken,
  writePosition,
} from './positions.ts';
import { checkRestoreIsComplete } from './replay-log.ts';
import { loadLevel17Replayer } from './replayers.ts';
import { configurationOf } from './stored-log.ts';

/** The feature level and version of a migrated state. */
const MIGRATED = { level: 17, version: '0.17.0' } as const;
/** The empty state of a following server, until the migrated one has sent a snapshot. */
const FOLLOWING_NAME = `${FIRST_NAME}-following`;

export interface Outcome {
  /** `no-data`: an agent, or a server that has not joined a cluster. */
  readonly type: 'migrated' | 'following' | 'current' | 'no-data';
  readonly identity: Identity;
  /** Set on the server from which a cluster was migrated. */
  readonly followToken: string | null;
}

type Server = Identity & { readonly clusterUuid: string };

export async function migrateToStart(options: MigrationOptions): Promise<void> {
  const { disk } = options;
  await run(disk, 'migrated', async (server, data) => {
    if (data.type === 'old') {
      if (data.raiseIndex !== null) return catchUp(options, server, data, data.raiseIndex);
      if (data.isCertain && !data.isAlone) throw clusterRefusal('directory-unusable', disk, server, data);
      return data.isCertain ? migrateAlone(options, server, data) : null;
    }
    if (typeof data.state !== 'string' && !(await isMarkedCurrent(disk))) await markCurrent(disk, null);
    return null;
  });
}

/** `positions` are those of the cluster's other servers, and may include this server's. */
export function migrateServer(options: MigrationOptions, positions: readonly string[]): Promise<Outcome> {
  const { disk } = options;
  return run(disk, 'migrated', async (server, data) => {
    if (data.type === 'current') return null;
    if (data.raiseIndex !== null) return catchUp(options, server, data, data.raiseIndex);
    const { clusterUuid, nodeId } = server;
    const given = positions.map((text) => readPosition(clusterUuid, text));
    if (data.isAlone) return migrateAlone(options, server, data);
    if (given.length === 0) throw clusterRefusal('invalid', disk, server, data);
    const own = positionOf(server, data);
    const configuration = configurationOf(data.log);
    checkMostAdvanced(own, given, configuration);
    const commit = await migrate(options, server, data, { isSuccessor: true, wound: null });
    const identity = successorIdentity(server, nodeId, configuration.voters);
    return { ...commit, identity, followToken: writeFollowToken(clusterUuid, own) };
  });
}

/** Makes this server a member of the cluster that another one was migrated to. It keeps its ID, outputs and outbox. */
export function followServer({ disk }: MigrationOptions, token: string): Promise<Outcome> {
  return run(disk, 'following', async (server, data) => {
    const [formerUuid = ''] = server.formerUuids ?? [];
    const earlier = readFollowToken(formerUuid, token);
    if (earlier !== undefined && successorUuid(formerUuid, earlier.node) === server.clusterUuid) return null;
    if (earlier !== undefined)
      throw new CodedError(
        'invalid',
        `this directory was already migrated, but not with ${earlier.name}: start ${server.nodeName} with an empty directory, and run: carillon cluster replace ${server.nodeName}`,
      );
    const migrated = readFollowToken(server.clusterUuid, token);
    if (migrated === undefined)
      throw new CodedError(
        'invalid',
        `--follow ${token}: not a token of this cluster; copy it from the output of carillon migrate on the migrated server`,
      );
    const stored = typeof data.state === 'string' ? undefined : data.state;
    const log = data.type === 'old' ? data.log : undefined;
    const committedIndex = Math.max(stored?.meta.appliedIndex ?? 0, log?.hardState.commit ?? 0);
    if (committedIndex > migrated.index)
      throw new CodedError(
        'invalid',
        `this server has acknowledged writes up to index ${committedIndex}, and ${migrated.name} was migrated at index ${migrated.index}, ` +
          `so the old cluster has run meanwhile. To keep those writes, do not start ${migrated.name}, and migrate the other servers without it`,
      );
    await removeCopies(disk);
    await withCopy(disk, async () => {});
    const voters = log === undefined ? (server.voters ?? []) : configurationOf(log).voters;
    return {
      identity: successorIdentity(server, migrated.node, voters),
      stateName: FOLLOWING_NAME,
      keptName: stored?.name ?? null,
      log: 'empty',
      followToken: null,
    };
  });
}

/** Returns this server's position, as text. */
export async function findPosition(disk: Disk): Promise<string> {
  let position: string | undefined;
  await run(disk, 'current', async (server, data) => {
    if (data.type === 'old') position = writePosition(server.clusterUuid, positionOf(server, data));
    return null;
  });
  if (position === undefined)
    throw new CodedError('invalid', `${disk.label} needs no migration, so it has no position`);
  return position;
}

/**
 * The first half of `cluster recover` in an old directory: migrates whatever this server has. Returns what the old log had
 * lost, or undefined if there was nothing to migrate.
 */
export async function migrateToRecover(
  options: MigrationOptions,
  resetsClock: boolean,
): Promise<{ readonly woundText: string | null } | undefined> {
  let migrated: { readonly woundText: string | null } | undefined;
  await run(options.disk, 'migrated', async (server, data) => {
    if (typeof data.state === 'string' && (await readStateNames(options.disk)).name === FOLLOWING_NAME)
      throw new CodedError(
        'invalid',
        `${server.nodeName} follows a migrated server and has not yet received its state, so it would recover an empty cluster: ` +
          'recover from the migrated server, or from one that has not run carillon migrate --follow. If none is left, restore a backup',
      );
    if (data.type === 'current' || (typeof data.state === 'string' && data.log.base.index > 0)) return null;
    if (data.raiseIndex !== null) return catchUp(options, server, data, data.raiseIndex);
    if (resetsClock) throw new CodedError('invalid', '--reset-clock requires current data: first run carillon migrate');
    const { woundText } = data.log;
    migrated = { woundText };
    // Its state may lack acknowledged writes, so the server must not vote unless the recovery is completed.
    const wound = woundText ?? 'a recovery was interrupted after it had migrated this directory';
    return migrate(options, server, data, { isSuccessor: false, wound });
  });
  return migrated;
}

/** `prepare` returns null if there is nothing to commit. */
async function run(
  disk: Disk,
  type: Outcome['type'],
  prepare: (server: Server, data: CurrentData | OldData) => Promise<Commit | null>,
): Promise<Outcome> {
  await resumeCommit(disk);
  const identity = await readIdentity(disk);
  if (identity === undefined)
    throw new CodedError(
      'directory-unusable',
      `${disk.label} is not the data directory of a server that has joined a cluster`,
    );
  const { clusterUuid } = identity;
  if (clusterUuid === null || !(await disk.storageNames()).includes('log'))
    return { type: 'no-data', identity, followToken: null };
  const commit = await inspectDirectory(disk, identity, (data) => prepare({ ...identity, clusterUuid }, data));
  if (commit === null) return { type: 'current', identity, followToken: await savedFollowToken(disk) };
  await commitCopy(disk, commit);
  return { type, identity: commit.identity, followToken: commit.followToken };
}

function migrateAlone(options: MigrationOptions, server: Server, data: OldData): Promise<Commit> {
  const { woundText } = data.log;
  if (woundText === null) return migrate(options, server, data, { isSuccessor: false, wound: null });
  throw new CodedError(
    'directory-unusable',
    `${woundText}. This server is the only voter, so no other has the lost data: to continue from its state, copy the data ` +
      `directory and run carillon cluster recover --data-dir DIRECTORY. If that fails, ${RESTORE_REMEDY}`,
  );
}

/** Applies all entries, as a newly elected leader would, and raises the level. */
async function migrate(
  options: MigrationOptions,
  server: Server,
  data: OldData,
  { isSuccessor, wound }: { readonly isSuccessor: boolean; readonly wound: string | null },
): Promise<Commit> {
  const { lastIndex, hardState } = data.log;
  const term = hardState.term + 1;
  const replayer = loadLevel17Replayer();
  options.log.info(`migrating ${describeData(options.disk, data)} to level ${MIGRATED.level}`, { lastIndex });
  const meta = await buildCopy(options, data, lastIndex, (state) => {
    if (wound !== null) checkRestoreIsComplete(state);
    const { appliedIndex, loggedMs: nowMs, formerClusters = [] } = state.meta;
    replayer.apply(state, { index: appliedIndex + 1, term }, { type: 'raise-level', nowMs, ...MIGRATED });
    const former = [{ uuid: server.clusterUuid, index: lastIndex }, ...formerClusters].slice(0, FORMER_MAX);
    if (isSuccessor) state.meta = { ...state.meta, formerClusters: former };
  });
  options.log.info('the migrated state is verified, and replaces the old one', { jobs: meta.jobs });
  const log = { index: meta.appliedIndex, term, configuration: configurationOf(data.log), wound };
  return { identity: server, stateName: stateNameAt(log.index), keptName: null, log, followToken: null };
}

/** The cluster is already at a supported level, so this server only repeats the old entries that it had not stored. */
async function catchUp(options: MigrationOptions, server: Server, data: OldData, raiseIndex: number): Promise<Commit> {
  options.log.info(`applying the log entries from before feature level ${OLDEST_LEVEL}`, { lastIndex: raiseIndex });
  await buildCopy(options, data, raiseIndex, () => {});
  return { identity: server, stateName: stateNameAt(raiseIndex), keptName: null, log: 'unchanged', followToken: null };
}

function stateNameAt(index: number): string {
  return `${FIRST_NAME}-migrated-${index}`;
}

/** Agents recognise the new UUID as long as the migrated server is among the announced voters. */
function successorIdentity(server: Server, migratedNode: string, voters: readonly string[]): Identity {
  const { clusterUuid, formerUuids = [] } = server;
  return {
    ...server,
    clusterUuid: successorUuid(clusterUuid, migratedNode),
    formerUuids: [clusterUuid, ...formerUuids].slice(0, FORMER_MAX),
    voters: [...new Set([...voters, migratedNode])].sort(),
    hasLog: true,
  };
}

function positionOf({ nodeName: name, nodeId: node }: Server, { log }: OldData): Position {
  if (log.isWounded) throw new CodedError('invalid', `${log.woundText}. ${NO_POSITION}`);
  return { name, node, term: log.term(log.lastIndex), index: log.lastIndex };
}

const NO_POSITION =
  'This server has lost log entries, so it has no position: migrate another one, and let this one follow';

function clusterRefusal(code: 'invalid' | 'directory-unusable', disk: Disk, server: Server, data: OldData): CodedError {
  const position = data.log.isWounded ? undefined : positionOf(server, data);
  const own =
    position === undefined
      ? NO_POSITION
      : `This server's log ends at ${describePosition(position)}, and its position is ${writePosition(server.clusterUuid, position)}`;
  return new CodedError(
    code,
    `${describeData(disk, data)} is too old for this version, and a server of a cluster cannot migrate alone. Nothing was changed. ` +
      `Either upgrade all servers to version ${MIGRATED.version} first, without hold-feature-level; or stop all servers, and run this ` +
      `on the most advanced one, with the positions of a majority: carillon migrate --data-dir DIR POSITION... ` +
      `If another server has already been migrated, run the --follow command that it printed. ${own}`,
  );
}

function describeData({ label }: Disk, { state }: OldData): string {
  return `the data in ${label}${typeof state === 'string' ? '' : ` (feature level ${state.meta.featureLevel})`}`;
}

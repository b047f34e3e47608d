import assert from 'node:assert/strict';
import { test } from 'node:test';
import { successorUuid } from '../../src/cluster/discovery/announcement.ts';
import {
  findPosition,
  followServer,
  migrateServer,
  migrateToRecover,
  migrateToStart,
} from '../../src/migrations/migrate-directory.ts';
import { checkMostAdvanced, type Position, writeFollowToken, writePosition } from '../../src/migrations/positions.ts';
import type { MemoryDrive } from '../store/memory-disk.ts';
import {
  CLUSTER_UUID,
  LAST_INDEX,
  nodeIdOf,
  type OldServer,
  oldDirectory,
  openDirectory,
  originalOf,
  raiseTo,
  withDisk,
} from './old-directory.ts';

const VOTERS = ['s1', 's2', 's3'];

const server = (name: string, fields: Partial<OldServer> = {}): Promise<MemoryDrive> =>
  oldDirectory({ format: 2, name, voters: VOTERS, appliedIndex: 30, ...fields });
const at = (name: string, index: number, term = 2): Position => ({ name, node: nodeIdOf(name), term, index });
const positionOf = (drive: MemoryDrive): Promise<string> => withDisk(drive, ({ disk }) => findPosition(disk));
const migrate = (drive: MemoryDrive, ...positions: string[]) => withDisk(drive, (own) => migrateServer(own, positions));
const follow = (drive: MemoryDrive, token: string | null) => withDisk(drive, (own) => followServer(own, token ?? ''));

async function assertRefused(drive: MemoryDrive, act: () => Promise<unknown>, message: RegExp): Promise<void> {
  const original = await originalOf(drive);
  await assert.rejects(act(), { message });
  assert.deepEqual(await originalOf(drive), original);
}

test('a server of a cluster refuses to start, with its position and both remedies', async () => {
  const drive = await server('s2');
  const message = new RegExp(
    `level 16.*version 0\\.17.*carillon migrate.*term 2, index 60.*${await positionOf(drive)}$`,
  );

  await assertRefused(drive, () => withDisk(drive, migrateToStart), message);
  await assertRefused(drive, () => migrate(drive), message);
});

test('the most advanced server is migrated with all its entries, and the others can only elect it', async () => {
  const [behind, ahead] = await Promise.all([server('s1', { lastIndex: 50 }), server('s2')]);
  const positions = [await positionOf(behind), await positionOf(ahead)];

  await assertRefused(behind, () => migrate(behind, ...positions), /s2 \(term 2, index 60\) is ahead of s1/);
  const { followToken } = await migrate(ahead, ...positions);
  await follow(behind, followToken);

  const [follower, migrated] = [await openDirectory(behind), await openDirectory(ahead)];
  const uuid = successorUuid(CLUSTER_UUID, nodeIdOf('s2'));
  assert.deepEqual([follower.identity.clusterUuid, migrated.identity.clusterUuid], [uuid, uuid]);
  assert.deepEqual([follower.identity.nodeId, migrated.identity.nodeId], ['s1', 's2'].map(nodeIdOf));
  assert.deepEqual(migrated.log.configurations.at(-1)?.configuration.voters, VOTERS.map(nodeIdOf));
  assert.deepEqual(migrated.meta.formerClusters, [{ uuid: CLUSTER_UUID, index: LAST_INDEX }]);
  assert.deepEqual([follower.log.lastIndex, follower.log.woundText, follower.meta.appliedIndex], [0, null, 0]);
  assert.deepEqual(follower.log.configurations.at(-1)?.configuration.voters, []);
  assert.equal(Buffer.from(behind.file('state-name') ?? '').toString(), 'state-following\nstate\nformat 2');
});

test('repeating a command changes nothing, and gives the token again', async () => {
  const [first, second] = await Promise.all([server('s1'), server('s2')]);
  const position = await positionOf(second);
  const { followToken } = await migrate(first, position);
  await follow(second, followToken);
  const before = [await originalOf(first), await originalOf(second)];

  const again = [await migrate(first, position), await follow(second, followToken), await follow(first, followToken)];

  assert.deepEqual(
    again.map(({ type }) => type),
    ['current', 'current', 'current'],
  );
  assert.equal(again[0]?.followToken, followToken);
  assert.deepEqual([await originalOf(first), await originalOf(second)], before);
});

test('a mistyped position or token, and one of another cluster, are refused', async () => {
  const drive = await server('s1');
  const mistyped = writePosition(CLUSTER_UUID, at('s2', 61)).replace(':61:', ':16:');

  for (const text of [mistyped, writePosition('d'.repeat(32), at('s2', 50)), 's2:2:50', ''])
    await assertRefused(drive, () => migrate(drive, text), /is not the position of a server of this cluster/);
  for (const text of [writeFollowToken('d'.repeat(32), at('s2', 60)), writePosition(CLUSTER_UUID, at('s2', 60))])
    await assertRefused(drive, () => follow(drive, text), /not a token of this cluster/);
});

test('a server does not follow if it has acknowledged writes that the migrated one lacks', async () => {
  const drive = await server('s1', { commitIndex: 55 });

  await assertRefused(drive, () => follow(drive, writeFollowToken(CLUSTER_UUID, at('s2', 54))), /up to index 55/);
  assert.equal((await follow(drive, writeFollowToken(CLUSTER_UUID, at('s2', 55)))).type, 'following');
});

test('a server cannot follow two migrated servers', async () => {
  const drive = await server('s1');
  await follow(drive, writeFollowToken(CLUSTER_UUID, at('s2', 60)));

  await assertRefused(drive, () => follow(drive, writeFollowToken(CLUSTER_UUID, at('s3', 60))), /cluster replace s1/);
});

test('a server that has lost log entries has no position, and can follow', async () => {
  const drive = await server('s1');
  drive.database('log').decay('entries/0000000000000042', null);

  await assertRefused(drive, () => positionOf(drive), /has no position/);
  await assertRefused(drive, () => migrate(drive, writePosition(CLUSTER_UUID, at('s2', 20))), /has no position/);
  assert.equal((await follow(drive, writeFollowToken(CLUSTER_UUID, at('s2', 60)))).type, 'following');
});

test('a raise to level 17 lets a server start only if it is known to be committed', async () => {
  const added = [raiseTo(17, 2)];
  const uncommitted = await server('s1', { added });
  const committed = [{ added, commitIndex: LAST_INDEX + 1 }, { added: [...added, raiseTo(18, 2)] }];

  await assertRefused(uncommitted, () => withDisk(uncommitted, migrateToStart), /cannot migrate alone/);
  for (const fields of committed) {
    const drive = await server('s1', fields);
    await withDisk(drive, migrateToStart);
    const { identity, meta, log } = await openDirectory(drive);
    assert.deepEqual([identity.clusterUuid, meta.featureLevel, meta.appliedIndex, log.base], [CLUSTER_UUID, 17, 61, 0]);
  }
});

test('a server without a state may be joining an upgraded cluster, so it starts unless its directory is in format 1', async () => {
  const joining = await oldDirectory({ format: 2, voters: VOTERS });
  const old = await oldDirectory({ format: 1, voters: VOTERS });
  const original = await originalOf(joining);

  await withDisk(joining, migrateToStart);

  assert.deepEqual(await originalOf(joining), original);
  assert.match(await positionOf(joining), /^s1:2:60:/);
  await assertRefused(old, () => withDisk(old, migrateToStart), /cannot migrate alone/);
});

test('a server of an upgraded cluster that has lost its state starts, although its compacted log raises the level', async () => {
  const added = [raiseTo(17, 2), raiseTo(18, 2)];
  const drive = await oldDirectory({ format: 2, voters: VOTERS, added, baseIndex: 41, commitIndex: LAST_INDEX + 2 });
  const original = await originalOf(drive);

  await withDisk(drive, migrateToStart);

  assert.deepEqual(await originalOf(drive), original);
});

test('a server that was migrated for a recovery cannot vote before the recovery is complete', async () => {
  const drive = await server('s1');

  await assertRefused(drive, () => withDisk(drive, (own) => migrateToRecover(own, true)), /first run carillon migrate/);
  assert.deepEqual(await withDisk(drive, (own) => migrateToRecover(own, false)), { woundText: null });

  assert.match((await openDirectory(drive)).log.woundText ?? '', /recovery was interrupted/);
});

test('a following server that has not received the state is not recovered as an empty cluster', async () => {
  const [migrated, follower] = await Promise.all([server('s1'), server('s2')]);
  const recover = (drive: MemoryDrive) => withDisk(drive, (own) => migrateToRecover(own, false));
  await follow(follower, (await migrate(migrated, await positionOf(follower))).followToken);

  await assertRefused(follower, () => recover(follower), /not yet received its state.*from the migrated server/);
  assert.equal(await recover(migrated), undefined);
});

test('the term counts before the index, a name breaks a tie, and only distinct voters form a majority', () => {
  const three = { voters: VOTERS.map(nodeIdOf), outgoing: [], learners: [] };
  const joint = { ...three, outgoing: ['s1', 's4', 's5'].map(nodeIdOf) };
  const own = at('s2', 50, 3);

  checkMostAdvanced(own, [at('s1', 90, 2)], three);
  checkMostAdvanced(own, [own, at('s3', 50, 3)], three);
  checkMostAdvanced(own, [at('s1', 1), at('s4', 1)], joint);
  assert.throws(() => checkMostAdvanced(own, [at('s3', 10, 4)], three), /s3 \(term 4, index 10\) is ahead/);
  assert.throws(() => checkMostAdvanced(own, [at('s1', 50, 3)], three), /comes first by name: run this command on s1/);
  assert.throws(() => checkMostAdvanced(own, [own, own, at('s4', 1)], three), /1 of 3 voters are not a majority/);
  assert.throws(() => checkMostAdvanced(own, [at('s1', 1), at('s3', 1)], joint), /not a majority/);
  assert.throws(() => checkMostAdvanced(own, [at('s2', 49, 3), at('s1', 1)], three), /position of s2 has changed/);
  assert.throws(() => checkMostAdvanced(at('s4', 50), [at('s1', 1), at('s2', 1)], three), /s4 is not a voter/);
});

/** Loads a node's identity from its data directory, or creates it on the first start. */

import { offeredLevel } from '../base/offered-level.ts';
import { type Identity, joinCluster, markHasLog, openIdentity } from '../cluster/identity.ts';
import type { MachineStart } from '../jobs/machine-boot.ts';
import { ballotFileOn } from '../raft/log/ballot.ts';
import { bootstrapLog } from '../raft/log/log-open.ts';
import { KNOWN_LEVEL, OLDEST_LEVEL } from '../scheduler/state/model/feature-level.ts';
import { DEFAULT_CLUSTER_SETTINGS } from '../scheduler/state/model/settings.ts';
import type { Disk } from '../store/disk.ts';
import { recordHeldLevel } from './level-hold-file.ts';
import type { NodeConfig, Platform } from './platform.ts';
import type { Self } from './self.ts';

/** Returns the identity. On a server's first start, it also creates the Raft log. */
export async function loadIdentity(config: NodeConfig, { disk, mint }: Pick<Platform, 'disk' | 'mint'>): Promise<Self> {
  const { cluster, nodeName, formation } = config;
  let identity = config.identity ?? (await openIdentity(disk, { clusterName: cluster, nodeName, mint }));
  const clusterUuid = identity.clusterUuid ?? formation?.clusterUuid ?? mint();
  const voters = formation?.voters ?? [identity.nodeId];
  if (identity.clusterUuid === null) identity = await joinCluster(disk, identity, clusterUuid);
  if (config.isServer && !identity.hasLog) await initializeLog(disk, identity, clusterUuid, voters);
  const { machineBoot, outlivedMs } = config;
  const machine =
    machineBoot === undefined ? {} : { machine: await recordMachineBoot(disk, identity.boot, machineBoot) };
  const { knownLevel = KNOWN_LEVEL, heldLevel, version } = config;
  if (config.isServer) await recordHeldLevel(disk, heldLevel);
  const isLevelKnown = formation === null || formation.isLevelKnown === true;
  return {
    firstLevel: { level: isLevelKnown ? offeredLevel({ knownLevel, heldLevel }) : OLDEST_LEVEL, version },
    ...machine,
    ...(outlivedMs === undefined ? {} : { outlivedMs }),
    node: identity.nodeId,
    boot: identity.boot,
    name: nodeName,
    clusterUuid,
    cluster,
    voters,
    settings: { ...DEFAULT_CLUSTER_SETTINGS, ...config.settings },
    knownLevel,
    ...(heldLevel === undefined ? {} : { heldLevel }),
  };
}

/** Records the machine's boot id and reports whether it has rebooted. */
async function recordMachineBoot(disk: Disk, ownBoot: number, boot: string): Promise<MachineStart> {
  const stored = await disk.readFile(MACHINE_FILE);
  const before = stored && new TextDecoder().decode(stored);
  if (before !== boot) await disk.replaceFile(MACHINE_FILE, new TextEncoder().encode(boot));
  return { boot, isNew: before === undefined ? ownBoot === 1 : before !== boot };
}

const MACHINE_FILE = 'machine-boot';

/** Safe to repeat after a crash between the steps, because entry 1 is always the same bytes. */
async function initializeLog(
  disk: Disk,
  identity: Identity,
  clusterUuid: string,
  voters: readonly string[],
): Promise<void> {
  const journal = await disk.openJournal('log');
  const ballot = ballotFileOn(disk);
  // A server that joins an existing cluster receives entry 1 from its peers.
  await bootstrapLog(journal, ballot, clusterUuid, voters.includes(identity.nodeId) ? voters : []);
  await journal.close();
  await markHasLog(disk, identity);
}

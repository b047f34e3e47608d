/**
 * All servers but one are permanently lost, and `carillon cluster recover` forms a cluster from the survivor, despite
 * random crashes. The others rejoin with empty disks. No run of the lost cluster may start again, and no ID may be
 * reused. That cluster is then lost too, and the same disk is recovered a second and a third time. The third cluster is
 * lost within seconds, and is recovered from its own directory.
 */

import type { Random } from '../../../src/base/random.ts';
import { silentLog } from '../../../src/base/telemetry.ts';
import { successorUuid } from '../../../src/cluster/discovery/announcement.ts';
import type { Identity } from '../../../src/cluster/identity.ts';
import { recoverServer } from '../../../src/node/recover-server.ts';
import { idIndex } from '../../../src/scheduler/state/cluster/id-index.ts';
import { State } from '../../../src/scheduler/state/core/state.ts';
import { KNOWN_LEVEL } from '../../../src/scheduler/state/model/feature-level.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { MetaRow } from '../../../src/scheduler/state/model/rows.ts';
import { CheckedStorage } from '../../../src/scheduler/storage/checked-storage.ts';
import { schedules } from '../../scheduler/machine.ts';
import type { LostCluster } from '../checks/lost-cluster.ts';
import { check, Violation } from '../checks/violation.ts';
import { between, chance } from '../draw.ts';
import { Membership } from '../faults/membership.ts';
import { withoutFaults } from '../plan.ts';
import { CLUSTER_UUID, idWithDisk } from '../runtime/members.ts';
import { stateOf } from '../runtime/node-status.ts';
import { ELECTION_WAIT_MS, untilLeader } from '../runtime/quiet-world.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import type { World } from '../runtime/world.ts';
import { Workload } from '../workload/workload.ts';
import { checkSuccessor, mergeLost, runsStartedBy, runWorkload, successorOf } from './lost-cluster.ts';

const RESTORE_TIMEOUT_MS = 60_000;
/** The leader ends the recovery after two seconds: the cluster is lost before that, or just after. */
const LOST_AGAIN_MS_MAX = 2_500;
const CRASH_SHARE = 0.5;
/** Counts disk reads and writes; a recovery takes a few dozen. */
const STEPS_MAX = 100_000;
/** A recovered server gets a new node ID, derived from this disk number. */
const RECOVERED_DISK = 0x8000;
const CRASH_STEPS_MAX = 60;
const MICROTASKS = 64;

/** The state found on the surviving server. */
interface SurvivorState {
  readonly meta: MetaRow;
  /** The uids of its jobs. */
  readonly uids: readonly string[];
  /** Ids of all nodes that ever were in its cluster. */
  readonly nodes: ReadonlySet<string>;
}

export async function testQuorumLoss(lostWorld: World, random: Random): Promise<void> {
  const [survivor] = lostWorld.servers as readonly [SimNode];
  await runWorkload(lostWorld, between(random, 5_000, 20_000));
  // The others continue without the survivor for a while, and their commits are lost.
  const isBehind = lostWorld.servers.length > 2 && chance(random, 0.5);
  if (isBehind) {
    survivor.crash(random, 'any-subset');
    await lostWorld.runFor(between(random, 0, 20_000));
    await untilLeader(lostWorld);
  }
  const started = runsStartedBy(lostWorld);
  const { featureLevel } = stateOf(lostWorld.steadyLeader).meta;
  for (const node of lostWorld.nodes) node.crash(random, 'any-subset');

  const source = { survivor, featureLevel, started, disk: RECOVERED_DISK };
  const first = await recoverAfter(lostWorld, source, random);
  await addServers(first);
  const secondSource = nextRecoverySource(source, first.world);
  const second = await recoverAfter(first.world, secondSource, random);
  await addServers(second);
  const thirdSource = nextRecoverySource(secondSource, second.world);
  const third = await recoverAfter(second.world, thirdSource, random);
  await addServers(await loseAndRecoverAgain(third, thirdSource, random));
}

/** Stops an idle cluster whose clocks have been set back, and forms its successor with `cluster recover --reset-clock`. */
export async function resetClockOf(lostWorld: World, random: Random, onCreated: (world: World) => void): Promise<void> {
  const { meta } = stateOf(lostWorld.steadyLeader);
  for (const node of lostWorld.nodes) node.crash(random, 'any-subset');
  // The scheduled times of the false future run again.
  const started = { runs: new Set<string>(), index: idIndex(meta) };
  const [survivor] = lostWorld.servers as readonly [SimNode];
  const source = { survivor, featureLevel: meta.featureLevel, started, disk: RECOVERED_DISK, resetsClock: true };
  await addServers(await recoverAfter(lostWorld, source, random, onCreated));
}

interface RecoverySource {
  /** Its disk stays as it was when the cluster was lost. */
  readonly survivor: SimNode;
  readonly featureLevel: number;
  readonly started: Pick<LostCluster, 'runs' | 'index'>;
  readonly disk: number;
  readonly resetsClock?: boolean;
}

/** A cluster whose recovered server leads alone. */
interface RecoveredCluster extends Pick<SurvivorState, 'nodes'> {
  readonly world: World;
}

function nextRecoverySource(source: RecoverySource, lost: World): RecoverySource {
  return { ...source, started: mergeLost({ ...source.started, uids: [] }, lost), disk: source.disk + 1 };
}

async function recoverAfter(
  lostWorld: World,
  source: RecoverySource,
  random: Random,
  onCreated?: (world: World) => void,
): Promise<RecoveredCluster> {
  const { survivor, featureLevel, started, disk, resetsClock = false } = source;
  const { voters, spares } = lostWorld.plan;
  const plan = {
    ...withoutFaults(lostWorld.plan),
    voters: 1,
    spares: voters + spares - 1,
    firstLevel: Math.max(KNOWN_LEVEL, featureLevel),
  };
  const id = idWithDisk(survivor.id, disk);
  const cluster = successorUuid(CLUSTER_UUID, id);
  const world = successorOf(lostWorld, { plan, cluster, outageMs: resetsClock ? 0 : between(random, 1_000, 600_000) });
  await recoverDisk(world, moveDisk(survivor, world, id), id, random, resetsClock);
  world.invariants.hasKeptRuns = resetsClock;
  onCreated?.(world);
  return startAsSoleVoter(world, started);
}

/** A second server is added, both are lost within seconds, and the directory of the first one is recovered again. */
async function loseAndRecoverAgain(
  recoveredCluster: RecoveredCluster,
  source: RecoverySource,
  random: Random,
): Promise<RecoveredCluster> {
  const { world: lostWorld } = recoveredCluster;
  const [server, addedServer] = lostWorld.servers as readonly [SimNode, ...SimNode[]];
  startOthers(recoveredCluster);
  if (addedServer !== undefined) {
    const change = { type: 'add', node: addedServer.id, becomesVoter: true, replaces: null } as const;
    server.askRaft({ type: 'configure', change }, LOST_AGAIN_MS_MAX, () => {});
  }
  await lostWorld.runFor(between(random, 0, LOST_AGAIN_MS_MAX));
  const { started, disk } = nextRecoverySource(source, lostWorld);
  for (const node of lostWorld.nodes) node.crash(random, 'any-subset');

  const { nodeId, clusterUuid } = await recoverDisk(lostWorld, server, idWithDisk(server.id, disk), random);
  check(clusterUuid !== null, () => 'a recovered server has no cluster');
  const world = successorOf(lostWorld, {
    plan: lostWorld.plan,
    cluster: clusterUuid,
    outageMs: between(random, 0, 5_000),
  });
  moveDisk(server, world, nodeId);
  return startAsSoleVoter(world, started);
}

/** Copies the disk to the first server of `world`, and returns that server. */
function moveDisk(from: SimNode, world: World, id: string): SimNode {
  const [server] = world.servers as readonly [SimNode];
  from.drive.copyTo(server.drive);
  server.isFormed = true;
  server.id = id;
  return server;
}

async function startAsSoleVoter(world: World, started: RecoverySource['started']): Promise<RecoveredCluster> {
  const [server] = world.servers as readonly [SimNode];
  const { meta, uids, nodes } = readState(server, world);
  world.invariants.begin(meta, server.id);
  world.invariants.lost = { ...started, uids };
  server.start();
  await world.runUntil(
    () => world.leader !== undefined,
    ELECTION_WAIT_MS,
    () => 'the recovered server to become leader',
  );
  return { world, nodes };
}

async function addServers(recoveredCluster: RecoveredCluster): Promise<void> {
  const { world } = recoveredCluster;
  await world.runUntil(
    () => world.leader !== undefined && stateOf(world.leader).meta.restoring === undefined,
    RESTORE_TIMEOUT_MS,
    () => 'the previously active runs to finish',
  );
  startOthers(recoveredCluster);
  await new Membership(world).settle();
  await checkSuccessor(world, new Workload(world, 'after'));
}

function startOthers({ world, nodes }: RecoveredCluster): void {
  for (const node of world.nodes.slice(1)) {
    // An empty disk must give it a node ID that the cluster has never seen.
    do node.wipe();
    while (nodes.has(node.id));
    node.start();
  }
}

/** Runs the recovery command, repeating it after crashes. Returns the identity that it reports. */
async function recoverDisk(
  world: World,
  server: SimNode,
  id: string,
  random: Random,
  resetsClock = false,
): Promise<Identity> {
  for (;;) {
    const steps = chance(random, CRASH_SHARE) ? Math.floor(between(random, 0, CRASH_STEPS_MAX)) : STEPS_MAX;
    const disk = server.drive.open();
    const options = { disk, zones: schedules.zones, log: silentLog, version: '0.0.0', knownLevel: server.knownLevel };
    let reported: Identity | undefined;
    const recover = (): Promise<void> =>
      recoverServer({ ...options, resetsClock, nowMs: world.clock.now(), mint: () => id }).then(({ identity }) => {
        reported = identity;
        return disk.close();
      });
    const isDone = await runOperation(world, recover, steps);
    check(isDone || steps < STEPS_MAX, () => 'recovery did not finish');
    server.drive.crash(random, 'any-subset');
    if (isDone && reported !== undefined) return reported;
  }
}

/** Runs one operation in isolation. Returns whether it finished within `stepsMax` events. */
async function runOperation(world: World, run: () => Promise<void>, stepsMax: number): Promise<boolean> {
  let outcome: { readonly error?: unknown } | undefined;
  run().then(
    () => {
      outcome = {};
    },
    (error: unknown) => {
      outcome = { error };
    },
  );
  for (let step = 0; step < stepsMax && outcome === undefined; step += 1) {
    for (let tick = 0; tick < MICROTASKS; tick += 1) await null;
    world.clock.runNext();
  }
  if (outcome !== undefined && 'error' in outcome) throw new Violation(`recovery failed: ${String(outcome.error)}`);
  return outcome !== undefined;
}

function readState({ drive, knownLevel }: SimNode, world: World): SurvivorState {
  const [name = ''] = Buffer.from(drive.file('state-name') ?? 'state')
    .toString()
    .split('\n');
  const storage = new CheckedStorage(drive.database(name).open());
  const uids: string[] = [];
  const nodes = new Set<string>();
  const { meta } = new State(storage, knownLevel);
  storage.scan({ from: '', to: '\x7f', limit: 10_000_000 }, (_error, rows) => {
    for (const { key } of rows) {
      if (key.startsWith('job/')) uids.push(keys.uidAtEnd(key));
      if (key.startsWith('node/')) nodes.add(key.slice('node/'.length));
    }
  });
  world.clock.advance(0);
  void storage.close();
  return { meta, uids, nodes };
}

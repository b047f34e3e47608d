/** A cluster whose log began at an older feature level. The invariants compare the hashes of all servers as they apply it. */
import assert from 'node:assert/strict';
import '../../../src/migrations/replay-log.ts';
import { crc32Of } from '../../../src/base/hash.ts';
import { openIdentity } from '../../../src/cluster/identity.ts';
import { ballotFileOn } from '../../../src/raft/log/ballot.ts';
import { bootstrapLog, openLogStore } from '../../../src/raft/log/log-open.ts';
import { durable } from '../../../src/raft/log/log-store.ts';
import { encodeConfiguration } from '../../../src/raft/model/configuration.ts';
import { chainEntry } from '../../../src/raft/model/log-record.ts';
import type { LogEntry } from '../../../src/raft/model/types.ts';
import { apply } from '../../../src/scheduler/state/apply.ts';
import { idIndex } from '../../../src/scheduler/state/cluster/id-index.ts';
import { EMPTY_META } from '../../../src/scheduler/state/core/state.ts';
import { decodeCommand } from '../../../src/scheduler/state/model/command.ts';
import { OLDEST_LEVEL } from '../../../src/scheduler/state/model/feature-level.ts';
import { distrustState } from '../../../src/scheduler/storage/open-state.ts';
import { readStateNames } from '../../../src/scheduler/storage/state-names.ts';
import type { Disk } from '../../../src/store/disk.ts';
import { test } from '../../helpers/slow.ts';
import { Machine } from '../../scheduler/machine.ts';
import { level17, ReleasedMachine } from '../../scheduler/released-machine.ts';
import { hashOfState } from '../checks/state-hash.ts';
import { between, pick, STREAMS, streamFor } from '../draw.ts';
import { Membership } from '../faults/membership.ts';
import { QUIET } from '../plan.ts';
import { CLUSTER_UUID } from '../runtime/members.ts';
import { followsLeader, hasSession, stateOf } from '../runtime/node-status.ts';
import { untilLeader } from '../runtime/quiet-world.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import { World } from '../runtime/world.ts';
import { Workload } from '../workload/workload.ts';
import { checkSuccessor } from './lost-cluster.ts';

const OLD_LOG_LEVEL = 13;
const WAIT_MS = 60_000;
/** Covers the transfer of the log and of a snapshot. */
const CRASH_MS_MAX = 3_000;

for (const seed of [1, 2, 3, 4, 5, 6])
  test(`empty and rebuilding servers reach the same hash although the log began at an older level, seed ${seed}`, {
    slow: true,
  }, async () => {
    const lines: string[] = [];
    const plan = { ...QUIET, voters: 1, spares: 2, isThreaded: seed % 2 === 0 };
    const world = new World({ seed, plan, sink: (line) => lines.push(line) });
    const random = streamFor(seed, STREAMS.serverReplacement);
    const [first, ...empty] = world.servers as readonly [SimNode, ...SimNode[]];
    const old = oldCluster(world.clock.now());
    await onDisk(world, first, (disk) => writeLog(disk, first.id, old.log));
    world.invariants.begin(old.state.meta, first.id);
    // An empty server applies this entry. The checksums of the old commands stay wrong, so applying one is a violation.
    const configuration = encodeConfiguration({ voters: [first.id], outgoing: [], learners: [] });
    world.invariants.history[0] = { term: 1, crc: crc32Of(configuration), hash: '' };
    world.invariants.lost = { runs: new Set(), index: idIndex(old.state.meta), uids: [old.uid('old') ?? ''] };
    world.invariants.hasKeptRuns = true;
    let firstRowHash: number | undefined;
    world.onCommitted = (state) => {
      firstRowHash ??= state.rowHash();
    };
    const countOf = (text: string): number => lines.filter((line) => line.includes(text)).length;
    const untilAllFollow = () =>
      world.runUntil(
        () => world.servers.every((server) => followsLeader(world, server) && hasSession(world, server)),
        WAIT_MS,
        () => 'all servers',
      );

    first.start();
    await untilLeader(world);
    assert.equal(firstRowHash, old.state.rowHash());

    const crashing = pick(random, empty);
    for (const server of empty) server.start();
    world.clock.after(between(random, 0, CRASH_MS_MAX), () => {
      crashing.crash(random, 'any-subset');
      crashing.start();
    });
    await new Membership(world).settle();
    await checkSuccessor(world, new Workload(world));
    assert.ok(countOf('installed a snapshot') > 0);

    // No server is left that could send a snapshot.
    const replays = countOf('applying the log entries from before');
    for (const server of world.servers) server.crash(random, 'any-subset');
    for (const server of world.servers) {
      await onDisk(world, server, async (disk) =>
        distrustState(disk, (await readStateNames(disk)).name, 'it is wrong'),
      );
      world.invariants.lostState(server);
    }
    for (const server of world.servers) server.start();
    await untilAllFollow();
    await world.runUntil(
      () => new Set(world.servers.map((server) => hashOfState(stateOf(server)))).size === 1,
      WAIT_MS,
      () => 'the same hash on all servers',
    );
    assert.equal(countOf('applying the log entries from before') - replays, world.servers.length);
  });

test("today's rules would give other rows for that log", () => {
  const old = oldCluster(0);
  const { state } = new Machine();
  state.meta = { ...EMPTY_META, featureLevel: OLDEST_LEVEL, appliedIndex: 1 };

  for (const data of old.log.slice(1))
    apply(state, { index: state.meta.appliedIndex + 1, term: 1 }, decodeCommand(data));

  assert.notEqual(state.rowHash(), old.state.rowHash());
});

/** The previous release holds an old level while some runs fail, and then raises it. Entry 1 is the configuration. */
function oldCluster(nowMs: number): ReleasedMachine {
  const machine = new ReleasedMachine(EMPTY_META.featureLevel);
  machine.nowMs = nowMs;
  level17.apply(machine.state, { index: 1, term: 1 }, null);
  machine.apply({ type: 'raise-level', nowMs, level: OLD_LOG_LEVEL, version: '0.17.0' });
  machine.apply({ type: 'genesis', nowMs, cluster: 'sim', settings: EMPTY_META.settings });
  const target = machine.node('gone');
  machine.put({ name: 'old', targets: 1, retries: 0 });
  for (let run = 0; run < 3; run += 1) {
    machine.submit({ type: 'run-job', name: 'old' });
    const [attempt = assert.fail('no attempt was assigned')] = machine.openAttempts();
    machine.finish(attempt, 'failed', { startedAtMs: nowMs, exitCode: 3, outputTail: '{"error":"no disk"}' });
  }
  machine.apply({ type: 'close-session', nowMs, ...target, hasLeft: true });
  machine.upgrade();
  return machine;
}

async function writeLog(disk: Disk, voter: string, commands: readonly Uint8Array[]): Promise<void> {
  await openIdentity(disk, { clusterName: 'sim', nodeName: 's1', mint: () => voter });
  const [journal, ballot] = [await disk.openJournal('log'), ballotFileOn(disk)];
  await bootstrapLog(journal, ballot, CLUSTER_UUID, [voter]);
  const store = await openLogStore({ journal, ballot, clusterUuid: CLUSTER_UUID, state: { index: 0, term: 0 } });
  const chainBefore = store.chain(1);
  const entries: LogEntry[] = [];
  for (const data of commands.slice(1))
    entries.push(chainEntry(entries.at(-1)?.chain ?? chainBefore, entries.length + 2, 1, 'command', data));
  const hardState = { term: 1, vote: null, commit: 1 };
  const receipt = { term: 1, last: null, resetIndex: 0 };
  await durable((done) => store.append({ reset: null, entries, chainBefore, hardState, answers: [], receipt }, done));
}

/** Uses the disk of a stopped server. */
async function onDisk(world: World, server: SimNode, use: (disk: Disk) => Promise<void>): Promise<void> {
  const disk = server.drive.open();
  let isDone = false;
  const using = use(disk)
    .finally(() => disk.close())
    .finally(() => {
      isDone = true;
    });
  while (!isDone) {
    world.requestMicrotasks();
    await world.runFor(1);
  }
  await using;
}

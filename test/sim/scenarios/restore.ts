/**
 * All nodes are lost some time after a backup. A new cluster is restored from it while its leaders crash. It knows
 * nothing of the runs after the backup, but must neither repeat them nor reuse an ID. That cluster is lost too, and a
 * second one is restored from the same backup. Backups are requested during this restore, and a third cluster is
 * restored from the first that succeeds. The last restore keeps the waiting runs.
 */

import { partsOfRow } from '../../../src/backup/restorable.ts';
import type { Random } from '../../../src/base/random.ts';
import { HASH_KEY } from '../../../src/scheduler/state/core/overlay.ts';
import { KNOWN_LEVEL } from '../../../src/scheduler/state/model/feature-level.ts';
import type { Intent } from '../../../src/scheduler/state/model/intent.ts';
import type { RestoredRow, RestoreStep } from '../../../src/scheduler/state/model/meta-fields.ts';
import { decodeRow } from '../../../src/scheduler/state/model/row-bytes.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { MetaRow } from '../../../src/scheduler/state/model/rows.ts';
import { rowsOnDisk } from '../checks/disk-rows.ts';
import type { LostCluster } from '../checks/lost-cluster.ts';
import { check } from '../checks/violation.ts';
import { between, chance, pick } from '../draw.ts';
import { withoutFaults } from '../plan.ts';
import { untilLeader } from '../runtime/quiet-world.ts';
import type { World } from '../runtime/world.ts';
import { Workload } from '../workload/workload.ts';
import { requestBackup } from './backups.ts';
import { checkSuccessor, mergeLost, runsStartedBy, runWorkload, successorOf } from './lost-cluster.ts';

const CRASH_SHARE = 0.1;
/** The probability of requesting a backup after a restore step. */
const BACKUP_SHARE = 0.5;
/** Short enough to elect a leader in time even if two are down at once. */
const OUTAGE_MS_MAX = 3_000;
const ROWS_PER_STEP = 100;
/** The probability of sending a step's first row in parts, as if it were large. */
const PARTS_SHARE = 0.1;
const STEP_MS = 30_000;
const RESTORE_TIMEOUT_MS = 60_000;

type Step = RestoreStep extends infer Each ? (Each extends RestoreStep ? Omit<Each, 'backup'> : never) : never;

export async function testRestore(lostWorld: World, random: Random): Promise<void> {
  await runWorkload(lostWorld, between(random, 5_000, 20_000));
  const rows = await copyRows(lostWorld);
  await lostWorld.runFor(between(random, 0, 20_000));
  const lost = { ...runsStartedBy(lostWorld), uids: jobsIn(rows) };

  const first = await restoreAfter(lostWorld, { rows, lost }, random);
  const third = await restoreWithBackups(first, { rows, lost: mergeLost(lost, first) }, random);
  // Kept runs, and the runs that they trigger, may have run already.
  await restoreAfter(third, { rows, lost: { ...lost, runs: new Set() }, keepsWaiting: true }, random);
}

/** Servers may reject a backup during a restore. Any backup that they return must be complete and restorable. */
async function restoreWithBackups(lostWorld: World, backup: Backup, random: Random): Promise<World> {
  let backupRows: readonly RestoredRow[] | undefined;
  const world = await restoreAfter(lostWorld, backup, random, async (restoring) => {
    // A spare server has no state, and takes seconds to reject the request.
    const voters = restoring.servers.slice(0, restoring.plan.voters);
    if (chance(random, BACKUP_SHARE)) backupRows ??= await requestBackup(restoring, pick(random, voters));
  });
  const rows = backupRows ?? (await requestBackup(world, world.steadyLeader));
  check(rows !== undefined, () => 'the restored cluster returned no backup');
  const uids = jobsIn(rows);
  const missing = backup.lost.uids.filter((uid) => !uids.includes(uid) && !world.invariants.deletedJobs.has(uid));
  check(missing.length === 0, () => `a backup lacks ${missing.length} of ${backup.lost.uids.length} restored jobs`);
  return restoreAfter(world, { rows, lost: { ...mergeLost(backup.lost, world), uids } }, random);
}

function jobsIn(rows: readonly RestoredRow[]): readonly string[] {
  return rows.flatMap(([key]) => (key.startsWith('job/') ? [keys.uidAtEnd(key)] : []));
}

interface Backup {
  readonly rows: readonly RestoredRow[];
  readonly lost: LostCluster;
  readonly keepsWaiting?: true;
}

export async function restoreAfter(
  lostWorld: World,
  { rows, lost, ...options }: Backup,
  random: Random,
  afterStep?: (world: World) => Promise<void>,
): Promise<World> {
  const meta = decodeRow<MetaRow>(Buffer.from(JSON.stringify(rows.find(([key]) => key === keys.meta)?.[1])));
  const firstLevel = Math.max(KNOWN_LEVEL, meta.featureLevel);
  const plan = { ...withoutFaults(lostWorld.plan), firstLevel, outageMsMax: OUTAGE_MS_MAX };
  const world = successorOf(lostWorld, { plan, outageMs: between(random, 1_000, 600_000) });
  world.invariants.lost = lost;
  for (const node of world.nodes) node.start();
  const workload = new Workload(world);
  const send = async (step: Step): Promise<boolean> => {
    const intent = { type: 'restore', backup: 'backup', ...step } as Intent;
    const isDone = await submitRestoreStep(world, workload, intent);
    if (afterStep !== undefined) await afterStep(world);
    if (!chance(random, CRASH_SHARE) || world.leader === undefined) return isDone;
    const { leader } = world;
    leader.crash(random, 'any-subset');
    world.startLater(leader, random);
    return isDone;
  };
  await send({ step: 'begin', level: meta.featureLevel, version: '', ...options });
  for (let from = 0; from < rows.length; from += ROWS_PER_STEP) {
    const [key, written] = rows[from] as RestoredRow;
    const value = JSON.stringify(written);
    if (chance(random, PARTS_SHARE))
      for (const part of partsOfRow({ key, value }, Math.ceil(value.length / 3))) await send(part);
    await send({ step: 'rows', rows: rows.slice(from, from + ROWS_PER_STEP) });
  }
  const untilMs = world.clock.monotonic() + RESTORE_TIMEOUT_MS;
  while (!(await send({ step: 'end' }))) {
    check(world.clock.monotonic() < untilMs, () => 'the restore did not finish');
    await world.runFor(100);
  }
  await checkSuccessor(world, workload);
  return world;
}

/** Retries a restore step on the current leader until it gets a response. Returns whether the restore is done. */
async function submitRestoreStep(world: World, workload: Workload, intent: Intent): Promise<boolean> {
  for (let isDone: boolean | undefined; ;) {
    await untilLeader(world);
    let isAnswered = false;
    workload.submit(world.leader ?? world.steadyLeader, workload.make(intent), (answer) => {
      isAnswered = true;
      const result = answer?.type === 'done' ? answer.result : undefined;
      check(result?.type !== 'refused', () => `the restore was rejected: ${JSON.stringify(result)}`);
      if (result !== undefined) isDone = result.type === 'restore' && result.progress.isDone;
    });
    const untilMs = world.clock.monotonic() + STEP_MS;
    await world.run(() => isAnswered || world.clock.monotonic() > untilMs);
    if (isDone !== undefined) return isDone;
  }
}

/** The leader's rows, in backup format. */
export async function copyRows(world: World): Promise<readonly RestoredRow[]> {
  const rows = await rowsOnDisk(world);
  return rows.flatMap(({ key, value }): RestoredRow[] =>
    key === HASH_KEY ? [] : [[key, JSON.parse(Buffer.from(value).toString('utf8'))]],
  );
}

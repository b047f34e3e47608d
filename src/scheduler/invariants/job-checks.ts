/** Invariants of jobs: their names, dependencies, time indexes and schedule outcomes. */

import { triggersOf } from '../../jobs/triggers.ts';
import { calendarsOf } from '../state/cluster/records.ts';
import { BOOT } from '../state/dependencies/children.ts';
import { keys } from '../state/model/row-keys.ts';
import type { FireRow, JobRow, OrphansRow, PurgeRow } from '../state/model/rows.ts';
import type { StatusRow } from '../state/model/status-row.ts';
import { countCalendarUse } from './cluster-checks.ts';
import { claimHistory } from './history-checks.ts';
import { type Checks, type Inspection, owned } from './inspection.ts';
import { claimRuns } from './run-checks.ts';
import { checkOpenDay, checkStatisticsPage } from './statistics-checks.ts';

export const JOB_CHECKS = {
  job: checkJob,
  name: owned,
  status: checkStatus,
  orphans: checkOrphans,
  due: owned,
  check: owned,
  fire: checkFire,
  generation: null,
  purge: checkPurge,
  statistics: checkStatisticsPage,
  activity: null,
  activityPage: (inspection, _row, uid) => inspection.need(keys.activity(uid)),
} satisfies Checks;

function checkJob(inspection: Inspection, { job }: JobRow, uid: string): void {
  inspection.count(keys.meta, 'jobs');
  inspection.need(keys.status(uid));
  inspection.expect((inspection.own(keys.name(job.name))?.uid ?? uid) === uid, 'has the name of another job');
  for (const name of calendarsOf(job)) countCalendarUse(inspection, name);
  const { parents, isOnBoot } = triggersOf(job);
  for (const name of isOnBoot ? [...parents, BOOT] : parents) {
    const parent = inspection.get(keys.name(name));
    inspection.count(parent === undefined ? keys.orphans(name) : keys.status(parent.uid), `child ${uid}`);
  }
}

function checkStatus(inspection: Inspection, status: StatusRow, uid: string): void {
  const { nextMs, checkMs, fireHead, fireTail, batchHolds } = status;
  if (nextMs !== null) inspection.own(keys.due(nextMs, uid));
  if (checkMs !== null) inspection.own(keys.check(checkMs, uid));
  if (fireHead === null) inspection.expect(fireTail === null, 'has an oldest schedule outcome, but no newest');
  else inspection.expect(!inspection.own(keys.fire(uid, fireHead))?.newer, 'has the wrong newest schedule outcome');
  if (batchHolds !== null) inspection.need(keys.batch(batchHolds.newest));
  if (status.quarantine !== null) inspection.count(keys.meta, 'quarantined jobs');
  for (const child of status.children) inspection.claim(`child ${child}`, 1);
  inspection.claim('pending approvals', status.approvals?.count ?? 0);
  checkOpenDay(inspection, status);
  claimRuns(inspection, status);
  claimHistory(inspection, status, uid);
}

function checkOrphans(inspection: Inspection, { children }: OrphansRow): void {
  inspection.count(keys.meta, 'missing parents');
  for (const child of children) inspection.claim(`child ${child}`, 1);
}

function checkFire(inspection: Inspection, fire: FireRow, uid: string): void {
  const { firstMs, lastMs, generation } = fire;
  const older = fire.older === null ? undefined : inspection.own(keys.fire(uid, fire.older));
  const isLinked = older === undefined || (older.newer === firstMs && older.lastMs < firstMs);
  inspection.expectOwner();
  inspection.expect(isLinked && firstMs <= lastMs, 'is out of order');
  const status = inspection.get(keys.status(uid));
  if (status === undefined) return;
  inspection.expect((fire.older === null) === (status.fireTail === firstMs), 'disagrees with the end of its list');
  if (generation !== status.generation && fire.isTrigger !== true) inspection.need(keys.generation(uid, generation));
}

function checkPurge(inspection: Inspection, { fireHead, failureHead }: PurgeRow, uid: string): void {
  if (fireHead !== null) inspection.own(keys.fire(uid, fireHead));
  if (failureHead !== undefined) inspection.own(keys.failure(uid, failureHead));
}

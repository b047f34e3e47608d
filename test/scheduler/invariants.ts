/**
 * Consistency checks of the scheduler state. A fire row records the outcome of a range of scheduled times. A generation
 * is the period between two edits of a job.
 */
import assert from 'node:assert/strict';
import { uidFromKey } from '../../src/jobs/ids.ts';
import { isProblem } from '../../src/jobs/run.ts';
import { countInstants } from '../../src/jobs/schedule/next.ts';
import type { ScheduledJob } from '../../src/jobs/schedule/schedule-settings.ts';
import { triggersOf } from '../../src/jobs/triggers.ts';
import { calendarsOf } from '../../src/scheduler/state/cluster/records.ts';
import { hashRow } from '../../src/scheduler/state/core/row-hash.ts';
import { BOOT } from '../../src/scheduler/state/dependencies/children.ts';
import { AUDIT_LISTS } from '../../src/scheduler/state/model/audit-rows.ts';
import type { RequestRow } from '../../src/scheduler/state/model/intent.ts';
import type { RecordRow } from '../../src/scheduler/state/model/record-rows.ts';
import { encodeRow } from '../../src/scheduler/state/model/row-bytes.ts';
import { keys, padded } from '../../src/scheduler/state/model/row-keys.ts';
import type { FireRow, GenerationRow } from '../../src/scheduler/state/model/rows.ts';
import { hasEnded, stateOf } from '../../src/scheduler/state/model/run-row.ts';
import type { StateRow } from '../../src/scheduler/state/model/state-row.ts';
import type { StatusRow } from '../../src/scheduler/state/model/status-row.ts';
import { checkBackfills } from './backfill-invariants.ts';
import { type Machine, makeJob } from './machine.ts';
import { checkQueues, entriesUnder, timersIn } from './queue-invariants.ts';
import { checkSchedules } from './schedule-invariants.ts';
import { checkWorkflows } from './workflow-invariants.ts';

/** Checks the invariants that must hold after every entry, and throws at the first violation. */
export function checkState(machine: Machine): void {
  const rows = machine.rows();
  checkHash(machine, rows);
  checkCounts(machine, rows);
  checkQueues(machine.state.meta, rows);
  checkChildren(rows);
  checkWorkflows(rows);
  checkBackfills(rows);
  checkSchedules(machine.state.meta, rows);
  checkListed(rows);
  checkFailures(rows);
  checkAudit(machine, rows);
  checkVersions(rows);
  for (const [, row] of rows) {
    if (row.type !== 'job') continue;
    checkFireHistory(machine, row.uid);
    const { nextMs, checkMs } = machine.status(row.uid);
    assert.equal(nextMs === null || rows.has(keys.due(nextMs, row.uid)), true, `${row.uid} is in the due index`);
    assert.equal(checkMs === null || rows.has(keys.check(checkMs, row.uid)), true, `${row.uid} has its checks`);
  }
}

function checkHash(machine: Machine, rows: ReadonlyMap<string, StateRow>): void {
  let sum = 0;
  for (const [key, row] of rows) sum = (sum + hashRow(key, encodeRow(row))) >>> 0;
  assert.equal(machine.state.rowHash(), sum, 'the row hash is the sum over all rows');
}

function checkCounts(machine: Machine, rows: ReadonlyMap<string, StateRow>): void {
  const count = (type: StateRow['type']) => [...rows.values()].filter((row) => row.type === type).length;
  const { meta } = machine.state;
  assert.equal(count('job'), meta.jobs, 'jobs are counted');
  assert.equal(count('name'), meta.jobs, 'each job has its name');
  assert.equal(count('status'), meta.jobs, 'each job has its status');
  assert.equal(count('orphans'), meta.orphans, 'children without a parent are counted');
  const references = [...rows.values()].flatMap((row) =>
    row.type === 'job' ? calendarsOf(row.job) : row.type === 'schedules' ? Object.keys(row.calendarUses) : [],
  );
  const calendars = references.map((name) => [name, references.filter((other) => other === name).length]);
  assert.deepEqual(meta.calendarJobs ?? {}, Object.fromEntries(calendars), 'jobs are counted by calendar');
  const { messages } = meta;
  const undelivered = (messages?.undeliveredNext ?? 0) - (messages?.undeliveredFirst ?? 0);
  assert.equal(count('message'), (messages?.due ?? 0) + undelivered, 'notifications are counted');
  const unlistedResponses = [...rows.values()].filter((row) => row.type === 'request' && row.isAside === true).length;
  checkRequests(machine, count('request') - unlistedResponses);
  checkHeldResponses(rows);
  checkKeys(rows);
  checkBatches(rows);
  const dueJobs = [...rows.values()].filter((row) => row.type === 'status' && row.nextMs !== null).length;
  assert.equal(count('due'), dueJobs, 'the due index has no extra entries');
  const jobsWithChecks = [...rows.values()].filter((row) => row.type === 'status' && row.checkMs !== null).length;
  assert.equal(count('check'), jobsWithChecks, 'each check belongs to a job');
  const heldAttempts = [...rows.values()].reduce((sum, row) => sum + (row.type === 'held' ? row.attempts : 0), 0);
  assert.equal(count('open'), heldAttempts, '`open` rows match the attempts of deleted jobs that hold limit units');
}

/** Each audit list is contiguous, in log order, and has the right start time. */
function checkAudit({ state }: Machine, rows: ReadonlyMap<string, StateRow>): void {
  let listed = 0;
  for (const list of AUDIT_LISTS) {
    const { first, next, sinceMs } = state.meta.audit?.[list] ?? { first: 0, next: 0, sinceMs: 0 };
    for (let number = first, index = 0; number < next; number += 1, listed += 1) {
      const row = rows.get(keys.audit(list, number));
      assert.ok(
        row?.type === 'audit' && row.index >= index,
        `audit record ${list} ${number} exists and is in log order`,
      );
      if (number === first) assert.equal(row.atMs, sinceMs, `the ${list} list starts at the time of its first record`);
      index = row.index;
    }
  }
  assert.equal([...rows.values()].filter(({ type }) => type === 'audit').length, listed, 'each audit record is listed');
}

/** Each version list is contiguous and oldest first, and no version is orphaned. */
function checkVersions(rows: ReadonlyMap<string, StateRow>): void {
  let listed = 0;
  for (const [key, row] of rows) {
    if (row.type !== 'versions') continue;
    for (let number = row.first, index = 0; number < row.next; number += 1, listed += 1) {
      const version = rows.get(`version/${key.slice('versions/'.length)}/${padded(number, 8)}`);
      assert.ok(version?.type === 'version' && version.index > index, `version ${number} of ${key} exists`);
      index = version.index;
    }
  }
  assert.equal([...rows.values()].filter(({ type }) => type === 'version').length, listed, 'each version is listed');
}

/** Each finished run is in exactly one of its job's lists, which contain nothing else. */
function checkListed(rows: ReadonlyMap<string, StateRow>): void {
  const endedRunIds = [...rows.values()].flatMap((row) => (row.type === 'run' && hasEnded(row) ? [row.id] : []));
  const listed = [...rows].flatMap(([key, row]) => {
    const isListed = row.type === 'finished' || (row.type === 'failure' && row.isUnlisted === true);
    return isListed ? [`${uidFromKey(key.split('/')[1] ?? '')}-${row.run}`] : [];
  });
  for (const [key, entry] of entriesUnder(rows, 'history/'))
    listed.push(`${keys.uidAtEnd(key)}-${entry.split('/')[1]}`);
  assert.deepEqual(listed.sort(), endedRunIds.sort(), 'each ended run is listed once');
}

/** Each job's kept failures are linked in order, counted in total and by error, and have a timer. */
function checkFailures(rows: ReadonlyMap<string, StateRow>): void {
  const timers = timersIn(rows).filter(([id]) => id.endsWith('-r'));
  const counts = { failure: 0, errors: 0, timers: 0 };
  for (const [statusKey, status] of rows) {
    if (status.type !== 'status') continue;
    const uid = keys.uidAtEnd(statusKey);
    const groups: Record<string, number> = {};
    let [count, older]: [number, number | null] = [0, null];
    for (let number = status.oldestFailure; number !== null; count += 1) {
      const row = rows.get(keys.failure(uid, number));
      assert.ok(
        row?.type === 'failure' && row.older === older && number > (older ?? -1),
        `failure ${number} is linked`,
      );
      const run = rows.get(keys.run(uid, row.run));
      assert.ok(run?.type === 'run' && run.failure === number && isProblem(stateOf(run)), `${row.run} has failed`);
      assert.ok(
        run.retriedAs === undefined && run.isDiscarded === undefined,
        `${run.id} has been neither retried nor discarded`,
      );
      groups[row.group] = (groups[row.group] ?? 0) + 1;
      [older, number] = [number, row.newer];
    }
    assert.deepEqual([count, older], [status.failedRuns, status.newestFailure], `failures of ${uid} are counted`);
    const errors = rows.get(keys.errors(uid));
    const stored = errors?.type === 'errors' ? errors.groups.map((group) => [group.id, group.count]) : [];
    assert.deepEqual(Object.fromEntries(stored), groups, `failures of ${uid} are counted by error`);
    const { retentionMs } = status;
    assert.ok(
      retentionMs === null ? count === 0 : timers.some(([id, atMs]) => id === `${uid}-r` && atMs === retentionMs),
      `${uid} has its timer`,
    );
    counts.failure += count;
    counts.errors += Math.min(1, count);
    counts.timers += retentionMs === null ? 0 : 1;
  }
  const keysLike = (pattern: RegExp) => [...rows.keys()].filter((key) => pattern.test(key)).length;
  const actualCounts = { failure: keysLike(/^failure\//), errors: keysLike(/^errors\//), timers: timers.length };
  assert.deepEqual(actualCounts, counts, 'each retention row belongs to a job');
}

/** A response counts exactly the rows that will release it, and each later part belongs to a first part. */
function checkHeldResponses(rows: ReadonlyMap<string, StateRow>): void {
  const holds = new Map<string, number>();
  const parts = new Set<string>();
  for (const row of rows.values()) {
    if (row.type === 'request') for (const part of row.parts ?? []) parts.add(keys.request(part));
    const isOpen =
      (row.type === 'run' && !hasEnded(row)) || (row.type === 'batch' && row.endedMs === null) || row.type === 'member';
    const key = isOpen && row.request !== undefined ? keys.request(row.request) : '';
    holds.set(key, (holds.get(key) ?? 0) + 1);
  }
  for (const [key, row] of rows) {
    if (row.type !== 'request') continue;
    if (row.open !== undefined) assert.equal(row.open, holds.get(key) ?? 0, `${key} counts its active runs`);
    assert.equal(row.isPart === true, parts.has(key), `${key} is a part exactly if a response lists it`);
  }
}

/** All stored responses are in one chronological list. */
function checkRequests({ state }: Machine, retained: number): void {
  const { requests, requestOldest, requestNewest } = state.meta;
  assert.equal(retained, requests, 'stored responses are counted');
  let last: string | null = null;
  let listed = 0;
  for (let scope = requestOldest, atMs = 0; scope !== null; listed += 1) {
    const row = state.get<RequestRow>(keys.request(scope));
    assert.ok(row !== undefined && row.atMs >= atMs, 'stored responses are in order');
    last = scope;
    scope = row.newer;
    atMs = row.atMs;
  }
  assert.deepEqual([listed, last], [retained, requestNewest], 'each stored response is listed');
}

/** Child lists contain exactly each job's children; those of a missing parent are listed under its name. */
function checkChildren(rows: ReadonlyMap<string, StateRow>): void {
  const references: string[] = [];
  const listed: string[] = [];
  for (const row of rows.values()) {
    if (row.type === 'status' || row.type === 'orphans') listed.push(...row.children);
    if (row.type !== 'job') continue;
    const { parents, isOnBoot } = triggersOf(row.job);
    for (const name of isOnBoot ? [...parents, BOOT] : parents) {
      references.push(row.uid);
      const parent = rows.get(keys.name(name));
      const list = rows.get(parent?.type === 'name' ? keys.status(parent.uid) : keys.orphans(name));
      const children = list?.type === 'status' || list?.type === 'orphans' ? list.children : [];
      assert.equal(children.includes(row.uid), true, `${row.uid} is a child of '${name}'`);
    }
  }
  assert.deepEqual(listed.sort(), references.sort(), 'each child is listed once with each of its parents');
}

/** Each deduplication key belongs to an active run, or is reserved by `key_for`. */
function checkKeys(rows: ReadonlyMap<string, StateRow>): void {
  for (const [key, row] of rows) {
    if (row.type !== 'key') continue;
    const run = rows.get(`run/${key.split('/')[1]}/${row.run}`);
    const isActive = run?.type === 'run' && !hasEnded(run) && run.key !== undefined;
    assert.ok(isActive || (row.untilMs !== undefined && row.ended !== undefined), `${key} belongs to an active run`);
  }
}

/** Each batch's counters match its active runs. */
function checkBatches(rows: ReadonlyMap<string, StateRow>): void {
  for (const [key, row] of rows) {
    if (row.type !== 'batch') continue;
    const { runs, succeeded, failed, cancelled, missed, isWhole, endedMs } = row;
    const id = key.slice('batch/'.length);
    const isActive = (other: StateRow) =>
      other.type === 'run' ? other.batch === id && !hasEnded(other) : other.type === 'member' && other.batch === id;
    const activeRuns = [...rows.values()].filter(isActive);
    assert.equal(runs - succeeded - failed - cancelled - missed, activeRuns.length, `${key} counts its runs`);
    assert.equal(endedMs !== null, isWhole && activeRuns.length === 0, `${key} has ended with its last run`);
  }
}

/** Fire rows are doubly linked, ordered, merged and complete: each scheduled time is in exactly one row. */
export function checkFireHistory(machine: Machine, uid: string): void {
  const fires = machine.fires(uid);
  const status = machine.status(uid);
  assert.equal(fires[0]?.firstMs ?? null, status.fireTail, 'the tail is the oldest');
  fires.forEach((row, position) => {
    assert.equal(row.older, fires[position - 1]?.firstMs ?? null, 'the row links to its predecessor');
    assert.equal(row.newer, fires[position + 1]?.firstMs ?? null, 'the row links to its successor');
    assert.ok(row.firstMs <= row.lastMs && row.firstMs > (fires[position - 1]?.lastMs ?? 0), 'rows are in order');
    const next = fires[position + 1];
    const hasSameOutcome =
      next?.outcome === row.outcome && next.reason === row.reason && next.generation === row.generation;
    const mustStaySeparate = next?.isMadeUp !== row.isMadeUp || next?.fills !== undefined || row.fills !== undefined;
    assert.equal(
      hasSameOutcome && !mustStaySeparate && row.outcome !== 'open',
      false,
      'adjacent rows with the same outcome are merged',
    );
  });
  const byGeneration = groupByGeneration(fires);
  for (const [generation, fires] of byGeneration) checkGeneration(machine, uid, generation, fires, status);
}

function groupByGeneration(fires: readonly FireRow[]): Map<number, FireRow[]> {
  const groups = new Map<number, FireRow[]>();
  for (const row of fires) groups.set(row.generation, [...(groups.get(row.generation) ?? []), row]);
  return groups;
}

function checkGeneration(machine: Machine, uid: string, generation: number, fires: FireRow[], status: StatusRow): void {
  const first = fires[0] as FireRow;
  const last = fires.at(-1) as FireRow;
  // Parent triggers cannot be checked against a schedule.
  if (fires.some(({ isTrigger }) => isTrigger === true)) return;
  const source = sourceOf(machine, uid, generation);
  const untilMs = generation === status.generation ? status.cursorMs : last.lastMs;
  if (hasLostCalendar(machine, source)) return;
  const { schedule, context } = machine.schedules.sourceOf(source, 0);
  const scheduled = countInstants(schedule, context, first.firstMs - 1, untilMs);
  const total = fires.reduce((sum, row) => sum + row.count, 0);
  assert.deepEqual(
    { count: total, firstMs: first.firstMs, lastMs: last.lastMs },
    scheduled,
    `generation ${generation} of ${uid} matches its schedule`,
  );
}

/** Times that a calendar has moved cannot be recomputed once that version of the calendar is gone. */
function hasLostCalendar({ state }: Machine, { exceptions }: ScheduledJob): boolean {
  if (exceptions?.movesTo === undefined) return false;
  return Object.entries(exceptions.calendars ?? {}).some(([name, version]) => {
    const newest = state.get<RecordRow<'calendar'>>(keys.record('calendar', name))?.value;
    return ![newest, ...(newest?.earlier ?? [])].some((retained) => retained?.version === version);
  });
}

function sourceOf(machine: Machine, uid: string, generation: number): ScheduledJob {
  const job = machine.job(uid);
  if (generation === job.generation) return job;
  const pastGeneration = machine.state.get<GenerationRow>(keys.generation(uid, generation));
  assert.ok(pastGeneration !== undefined, `generation ${generation} of ${uid} is kept while its fires are`);
  return { ...pastGeneration, job: makeJob({ schedule: pastGeneration.schedule }) };
}

/** Rows that belong to a job, by its uid. */
export function rowsOf(machine: Machine, uid: string): string[] {
  return [...machine.rows().keys()].filter((key) =>
    key.split('/').some((part) => part === uid || part.startsWith(`${uid}-`) || uidFromKey(part) === uid),
  );
}

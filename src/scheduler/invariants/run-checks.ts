/** Invariants of runs: their index entries, counters, attempts, keys and concurrency limits. */
import { hashKey, parseAttemptId, partsOfRun } from '../../jobs/ids.ts';
import type { Units } from '../../jobs/placement/concurrency-limit.ts';
import { CAUSE } from '../../jobs/run.ts';
import { attemptsOfTarget, lastOfTarget } from '../state/history/large-run.ts';
import type { RunKeyRow, SerialQueueRow } from '../state/model/queue-rows.ts';
import { type KeyOfKind, keys } from '../state/model/row-keys.ts';
import type { HeldRow } from '../state/model/rows.ts';
import { runCounts } from '../state/model/run-counts.ts';
import { type Listing, lanePrefix, listingsOfRun, listingsOfWait } from '../state/model/run-index.ts';
import { hasEnded, isFannedOut, type RunRow, stateOf, type WaitRow, waitsOn } from '../state/model/run-row.ts';
import type { StatusRow } from '../state/model/status-row.ts';
import { timerId } from '../state/model/timer-kinds.ts';
import { unitEntries } from '../state/model/unit-index.ts';
import { countInBatches } from './batch-checks.ts';
import { checkCheckpoint } from './checkpoint-checks.ts';
import { type Checks, type Inspection, owned } from './inspection.ts';
import { checkPayloadsOfRun } from './payload-checks.ts';
import { countRunInResponse } from './response-checks.ts';
import { checkStepOfRun } from './workflow-checks.ts';

export const RUN_CHECKS = {
  run: checkRun,
  execution: owned,
  checkpoint: checkCheckpoint,
  wait: checkWait,
  deadline: owned,
  line: checkConcurrencyKey,
  key: checkDeduplicationKey,
  held: checkHeld,
  open: (inspection) => inspection.count(keys.held(parseAttemptId(inspection.suffix)?.run ?? ''), 'attempts'),
} satisfies Checks;

export function claimRuns(inspection: Inspection, status: StatusRow): void {
  for (const [phase, count] of Object.entries(runCounts(status))) inspection.claim(`${phase} runs`, count);
  inspection.claim('active runs', status.openRuns);
  inspection.claim('active backfill runs', status.backfills);
  if (status.queued !== null) inspection.claim(`queued run ${status.queued}`, 1);
}

function checkRun(inspection: Inspection, run: RunRow, uid: string): void {
  inspection.expect(inspection.key === keys.runById(run.id), 'has the ID of another run');
  checkListings(inspection, listingsOfRun(run), uid);
  for (const entry of unitEntries(run)) inspection.expectEntry(keys.units(uid), entry);
  checkTargets(inspection, run, uid);
  checkPayloadsOfRun(inspection, run, uid);
  inspection.claim('checkpoints', run.checkpoints ?? 0);
  // An ended run is in one of its job's lists (`history-checks.ts`).
  if (hasEnded(run)) return inspection.expectOwner();
  if (run.wait !== undefined) inspection.count(keys.meta, 'waits');
  countUnits(inspection, run.holds ?? {});
  countInBatches(inspection, run);
  countRunInResponse(inspection, run);
  checkStepOfRun(inspection, run);
  if (!inspection.hasJob(uid)) return;
  countInStatus(inspection, run, keys.status(uid));
  checkTurnOfRun(inspection, run, uid);
}

function checkListings(inspection: Inspection, listings: readonly Listing[], uid: string): void {
  for (const listing of listings) {
    const { index, entry } = listing;
    if (index === 'deadline') inspection.own(entry as KeyOfKind<'deadline'>);
    else if (index === 'ended') inspection.expectEntry(keys.ended, entry);
    else inspection.expectEntry(index === 'timers' ? keys.timers(uid) : keys.runs(uid), entry);
    if (index === 'lane' && inspection.firstEntry(keys.runs(uid), lanePrefix(listing.lane)) === entry)
      inspection.count(keys.meta, 'lanes');
  }
}

function checkTargets(inspection: Inspection, run: RunRow, uid: string): void {
  let active = 0;
  for (let ordinal = 0; ordinal < run.targets; ordinal += 1) {
    const attempts = attemptsOfTarget(inspection, run, ordinal);
    // The first target's latest attempt is in the run's own row.
    const rows = ordinal === 0 ? attempts - 1 : Math.max(1, attempts);
    for (let attempt = 1; attempt <= rows; attempt += 1)
      if (inspection.own(keys.execution(...partsOfRun(run.id), ordinal, attempt)) === undefined) return;
    const isWaiting = isFannedOut(run) && inspection.get(keys.wait(run.id, ordinal)) !== undefined;
    if (isWaiting || lastOfTarget(inspection, run, ordinal)?.state === 'assigned') active += 1;
  }
  const expected = run.phase === 'running' ? (run.tally?.open ?? 1) : 0;
  if (active !== expected && inspection.hasJob(uid))
    inspection.report(`counts ${expected} unfinished targets, but has ${active}`);
}

function countInStatus(inspection: Inspection, run: RunRow, status: string): void {
  inspection.count(status, `${run.phase} runs`);
  if (stateOf(run) === 'delayed') return;
  inspection.count(status, 'active runs');
  if (run.cause === CAUSE.backfill) inspection.count(status, 'active backfill runs');
  if (waitsOn(run, 'overlap')) inspection.count(status, `queued run ${partsOfRun(run.id)[1]}`);
}

function checkTurnOfRun(inspection: Inspection, run: RunRow, uid: string): void {
  if (run.line === undefined || run.phase === 'delayed') return;
  const hasTurn = inspection.need(keys.line(uid, hashKey(run.line)))?.turns.includes(partsOfRun(run.id)[1]);
  inspection.expect(hasTurn !== waitsOn(run, 'key'), 'must either hold its concurrency key or wait for it');
}

function checkWait(inspection: Inspection, wait: WaitRow, uid: string): void {
  inspection.count(keys.meta, 'waits');
  const run = inspection.need(keys.runById(wait.run));
  if (run === undefined) return;
  inspection.expect(isFannedOut(run) && (wait.ordinal ?? run.targets) < run.targets, 'has no active target');
  checkListings(inspection, listingsOfWait(run, wait), uid);
}

function checkConcurrencyKey(inspection: Inspection, { turns, timerMs }: SerialQueueRow, uid: string): void {
  for (const turn of turns)
    inspection.expect(inspection.need(keys.run(uid, turn))?.finishedMs === undefined, 'is held by an ended run');
  inspection.expect(turns.length > 0 || timerMs !== undefined, 'is stuck: it has neither a run nor a timer');
  inspection.expectTimer(timerId('key-turn', uid, inspection.suffix), timerMs);
}

function checkDeduplicationKey(inspection: Inspection, row: RunKeyRow, uid: string): void {
  inspection.expectTimer(timerId('key-release', uid, inspection.suffix), row.untilMs);
  if (row.untilMs !== undefined && row.ended !== undefined) return;
  const run = inspection.need(keys.run(uid, row.run));
  if (run !== undefined) inspection.expect(!hasEnded(run) && run.key !== undefined, 'will never be released');
}

function checkHeld(inspection: Inspection, { units, attempts }: HeldRow): void {
  inspection.claim('attempts', attempts);
  countUnits(inspection, units);
}

function countUnits(inspection: Inspection, units: Units): void {
  for (const [name, amount] of Object.entries(units)) inspection.count(keys.meta, `units of limit ${name}`, amount);
}

import type { RunsStep } from '../../src/api/backup/job-restore-step.ts';
import type { RestoredRun } from '../../src/scheduler/state/model/job-restore.ts';

export function restoredRun(fields: Partial<RestoredRun> = {}): RestoredRun {
  return { phase: 'waiting', cause: 'h', scheduledAtMs: null, dueMs: 1, ...fields };
}

export function restoreStep(uid: string, fields: Partial<RunsStep> = {}): RunsStep {
  const backup = { source: '0-1@1', backupIndex: 7, backupMs: 1, reachesDeletion: true };
  return { uid, ...backup, isMerged: true, position: 0, runs: [], ...fields };
}

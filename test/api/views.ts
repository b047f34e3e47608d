/** Builders for backend views, with defaults for the fields that a test does not set. */
import { fullJob } from '../../src/jobs/job.ts';
import type { AttemptView, JobView, RunView } from '../../src/scheduler/state/model/views.ts';

export const NOW_MS = Date.UTC(2026, 10, 25, 12, 0, 0);
export const GROUP = '1795608000000000007';

export function jobView(name: string): JobView {
  return {
    uid: '0-2a',
    job: fullJob({
      name,
      schedule: '@every 2m',
      executor: 'shell',
      executorConfig: { command: '/bin/true', shell: 'true' },
    }),
    successCount: 0,
    errorCount: 0,
    lastSuccessMs: null,
    lastErrorMs: null,
    status: '',
    nextMs: NOW_MS + 120_000,
    dependentJobs: [],
    zone: 'Asia/Tokyo',
    anchorMs: NOW_MS,
    createdMs: NOW_MS,
    modifiedIndex: 42,
    missed: null,
  };
}

export function runView(id: string, changes: Partial<RunView> = {}): RunView {
  return {
    id,
    job: 'a',
    cause: 'h',
    state: 'succeeded',
    phase: changes.state === 'pending' ? 'waiting' : (changes.state ?? 'succeeded'),
    reason: '',
    scheduledAtMs: null,
    createdMs: NOW_MS,
    finishedMs: NOW_MS + 1_500,
    group: GROUP,
    targets: 1,
    ...changes,
  };
}

export function attemptView(id: string, changes: Partial<AttemptView> = {}): AttemptView {
  const outputTail = changes.outputTail ?? 'hello\n';
  const sizeBytes = Buffer.byteLength(outputTail);
  return {
    id,
    run: id.replace(/-[0-9]+-[0-9]+$/, ''),
    job: 'a',
    attempt: 1,
    group: GROUP,
    node: 'n1',
    nodeName: 'alpha',
    state: 'succeeded',
    reason: '',
    scheduledAtMs: null,
    assignedMs: NOW_MS,
    startedMs: NOW_MS + 20,
    finishedMs: NOW_MS + 1_500,
    exitCode: 0,
    signal: null,
    result: null,
    outputTail,
    outputBytes: sizeBytes,
    storedBytes: sizeBytes,
    ...changes,
  };
}

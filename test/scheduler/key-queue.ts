/**
 * A leader with one node and one job, for the tests of deduplication keys and concurrency keys. `terms` holds a
 * request's enqueue options, and `change` its overrides, such as the payload.
 */
import assert from 'node:assert/strict';
import type { AttemptOutcome } from '../../src/jobs/execution.ts';
import type { Job } from '../../src/jobs/job.ts';
import type { RunOverrides } from '../../src/jobs/run.ts';
import type { EnqueueOptions } from '../../src/jobs/runs/enqueue-options.ts';
import type { ClientResult, Intent } from '../../src/scheduler/state/model/intent.ts';
import { checkState } from './invariants.ts';
import { makeFinish, SECOND_MS } from './machine.ts';
import { leadingServer, put } from './server.ts';

export function keyQueue(fields: Partial<Job> = {}, { slots = 8 } = {}) {
  const server = leadingServer(slots);
  const { machine } = server;
  const advance = (ms = SECOND_MS): void => server.advance(ms, ['n1']);
  const edit = (changes: Partial<Job>): string => put(server, { name: 'job', targets: 1, ...changes });
  const uid = edit(fields);
  const submit = (intent: Intent): ClientResult => {
    const responses = server.submit(intent);
    advance(0);
    const [response] = responses;
    assert.ok(response?.type === 'done', JSON.stringify(response));
    return response.result;
  };
  const enqueue = (terms: EnqueueOptions = {}, change?: RunOverrides): string => {
    const result = submit({ type: 'run-job', name: 'job', terms, ...(change === undefined ? {} : { change }) });
    assert.ok(result.type === 'run', JSON.stringify(result));
    return result.run.id;
  };
  const enqueueMany = (concurrencyKey: string, length: number): string[] =>
    Array.from({ length }, () => enqueue({ concurrencyKey }));
  /** Filters `runs` to those with an assigned attempt. */
  const running = (runs: readonly string[]): string[] => {
    checkState(machine);
    const activeAttempts = machine.openAttempts();
    return runs.filter((run) => activeAttempts.some((attempt) => attempt.startsWith(run)));
  };
  const finish = (runs: readonly string[], outcome: AttemptOutcome = 'succeeded'): void => {
    const attemptsToFinish = machine.openAttempts().filter((attempt) => runs.some((run) => attempt.startsWith(run)));
    server.from({
      type: 'finish',
      node: 'n1',
      boot: 1,
      finishes: attemptsToFinish.map((item) => makeFinish(item, outcome)),
    });
    advance(100);
  };
  return { server, machine, uid, advance, edit, submit, enqueue, enqueueMany, running, finish };
}

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { splitResult } from '../../../../src/executors/results/result-parts.ts';
import { UNKNOWN_FINISH } from '../../../../src/jobs/execution.ts';
import type { Job } from '../../../../src/jobs/job.ts';
import { withReasonCode } from '../../../../src/jobs/runs/reason-code.ts';
import { finishedRun } from '../../../../src/scheduler/state/model/reader.ts';
import { findRun } from '../../../../src/scheduler/state/model/run-lookup.ts';
import type { RunRow } from '../../../../src/scheduler/state/model/run-row.ts';
import { Machine } from '../../machine.ts';

/** A result whose parts are split in the middle of a surrogate pair. */
const LARGE = JSON.stringify('😀'.repeat(262_000));

function setup(fields: Partial<Job> = {}) {
  const machine = new Machine();
  for (const name of ['n1', 'n2']) machine.node(name);
  const uid = machine.put({ targets: 1, keepRuns: 1, keepResultsForMs: 0, ...fields });
  return {
    start(): string {
      const started = machine.submit({ type: 'run-job', name: 'job' });
      assert.ok(started.type === 'run');
      return started.run.id;
    },
    /** Reports a result, omitting the part at index `lostPart`. Returns the types of the emitted events. */
    report(run: string, result: string, lostPart = -1): readonly string[] {
      const { nowMs } = machine;
      const ended = { execution: `${run}-0-1`, outcome: 'succeeded', finishedAtMs: nowMs, result } as const;
      const { finish, parts } = splitResult({ ...UNKNOWN_FINISH, ...ended });
      for (const part of parts) if (part.index !== lostPart) machine.apply({ type: 'stage-result', nowMs, ...part });
      return machine.apply({ type: 'finish', nowMs, finishes: [withReasonCode(finish)] }).map(({ type }) => type);
    },
    read: (run: string) => finishedRun(machine.state, uid, findRun(machine.state, run) as RunRow).executions[0],
    parts: () => [...machine.rows().keys()].filter((key) => key.startsWith('payload/')),
  };
}

test('an attempt with a multi-part result finishes only once all parts are stored, and the result reads back complete', () => {
  const { start, report, read } = setup();
  const run = start();

  const events = report(run, LARGE, 2);
  report(run, LARGE, 0);

  assert.deepEqual([events, read(run)?.state, read(run)?.reason], [['finish-deferred'], 'succeeded', '']);
  assert.equal(read(run)?.reasonCode, undefined);
  assert.ok(read(run)?.result === LARGE);
});

test('the stored parts of a result are deleted with their run, even if the result is incomplete', () => {
  const { start, report, parts } = setup();
  const [complete, incomplete, last] = [start(), start(), start()];
  report(complete, LARGE);
  report(incomplete, LARGE, 2);
  const before = parts().length;

  for (const run of [incomplete, last]) report(run, '1');

  assert.deepEqual([before, parts()], [13, []]);
});

test('a multi-node run does not store a large result, and reports it as too large', () => {
  const { start, report, read, parts } = setup({ targets: 2 });
  const run = start();

  report(run, LARGE);

  assert.deepEqual([read(run)?.result, read(run)?.reason, parts()], [null, 'result too large', []]);
});

test('parts that do not concatenate to valid JSON yield no result', () => {
  const { start, report, read } = setup();
  const run = start();

  report(run, `${LARGE},"state":"failed"`);

  assert.equal(read(run)?.result, null);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KNOWN_LEVEL } from '../../../../src/scheduler/state/model/feature-level.ts';
import type { Intent, Submission } from '../../../../src/scheduler/state/model/intent.ts';
import type { RestoredRow } from '../../../../src/scheduler/state/model/meta-fields.ts';
import { encodeRow } from '../../../../src/scheduler/state/model/row-bytes.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { checkState } from '../../invariants.ts';
import { Machine, MINUTE_MS } from '../../machine.ts';

const terms = { delayMs: 1_000 * MINUTE_MS };
const SINGLE = { type: 'run-job', name: 'job', terms } as const;
const LIST = { type: 'run-jobs', name: 'job', runs: [{ terms }], isLast: true } as const;
const BACKFILL = { type: 'start-backfill', name: 'job', times: [0], parallel: 1, waitsForWorkflows: false } as const;
const REQUESTS: readonly (readonly [Intent, requestId: string, Partial<Submission>])[] = [
  [BACKFILL, 'a', { callerKey: 'a' }],
  [SINGLE, 'as released', {}],
  [SINGLE, 'a', { callerKey: 'a' }],
  [LIST, 'a', { callerKey: 'a' }],
  [{ ...LIST, isUnbatched: true }, 'a', { callerKey: 'a' }],
  [{ ...LIST, isUnbatched: true }, 'second part', { callerKey: 'a' }],
];

function sendAll(machine: Machine): string[] {
  return REQUESTS.map(([intent, requestId, fields]) => {
    machine.caller = fields;
    const result = machine.submit(intent, requestId);
    machine.caller = {};
    if (result.type === 'backfill') return result.backfill;
    const outcome = result.type === 'runs' ? result.runs[0] : result;
    return outcome?.type === 'run' ? outcome.run.id : assert.fail();
  });
}

function wait(machine: Machine, minutes: number): void {
  machine.nowMs += minutes * MINUTE_MS;
  machine.apply({ type: 'note-shortage', nowMs: machine.nowMs, shortage: null });
}

for (const minutes of [0, 20])
  test(`a slow restore keeps the idempotency keys of backfills and delayed runs that are ${minutes} minutes old`, () => {
    const [old, machine] = [new Machine(), new Machine()];
    old.node('n1');
    old.put();
    const runs = sendAll(old);
    wait(old, minutes);
    const rows = [...old.rows(), [keys.meta, old.state.meta] as const]
      .map(([key, row]): RestoredRow => [key, JSON.parse(Buffer.from(encodeRow(row)).toString())])
      .sort(([left], [right]) => (left < right ? -1 : 1));
    const restore = { type: 'restore', backup: 'b' } as const;

    machine.submit({ ...restore, step: 'begin', level: KNOWN_LEVEL, version: '' });
    for (const row of rows) {
      wait(machine, 11);
      machine.submit({ ...restore, step: 'rows', rows: [row] });
    }
    machine.submit({ ...restore, step: 'end' });
    machine.apply({ type: 'end-restore', nowMs: machine.nowMs });
    wait(machine, 11);

    assert.deepEqual(sendAll(machine), runs);
    checkState(machine);
    const [backfill = '', ...delayed] = runs;
    machine.submit({ type: 'cancel-backfill', backfill });
    for (const run of delayed) machine.submit({ type: 'stop-run', run });
    wait(machine, 10);
    assert.equal([...machine.rows().values()].filter(({ type }) => type === 'request').length, 0);
  });

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { outputMessage } from '../../src/executors/protocol.ts';
import { readAgentOutput, readAgentReport } from '../../src/executors/untrusted-messages.ts';
import { attemptIdOf, runIdOf } from '../../src/jobs/ids.ts';
import { CAUSE } from '../../src/jobs/run.ts';

const node = 'a'.repeat(32);
const agent = { node, name: 'web', tags: null };
const execution = attemptIdOf(runIdOf('0-7', CAUSE.schedule, 1_000), 0, 1);
const state = {
  isDraining: true,
  sentAtMs: 1.5,
  wallMs: 9,
  shortage: { freeBytes: 4, isScarce: true },
  executors: ['http'],
};
const finish = {
  ...{ execution, outcome: 'failed', reason: 'why', startedAtMs: 5, finishedAtMs: 6, exitCode: -2, signal: 'SIGHUP' },
  ...{
    result: '{"n":12345678901234567890}',
    retryInMs: 70,
    excuse: 'snooze',
    error: 'why 7',
    fingerprint: 'why <n>',
    progress: { percent: 60, text: 'rows' },
    outputTail: 'é',
    outputBytes: 8,
    storedBytes: 3,
  },
};

test('validation preserves every field of well-formed agent messages', () => {
  const fields = {
    name: 'web',
    isServer: false,
    tags: { zone: 'é' },
    slots: 3,
    version: '1.2',
    knownLevel: 10,
    address: 'h:1',
  };
  const reports = [
    { type: 'hello', node, boot: 2, ...fields, machine: { boot: 'b', isNew: true }, outlivedMs: 11, ...state },
    { type: 'heartbeat', node, boot: 2, session: 12, held: 13, outbox: 14, isContent: true, ...state },
    { type: 'leave', node, boot: 2, session: 12 },
  ];
  const live = { streams: [[1, 'err']], waitsFor: { name: 'sleep', pid: null }, progress: { percent: 5, text: 'x' } };
  const part = {
    type: 'part',
    question: 1,
    isThere: true,
    from: 2,
    bytes: new Uint8Array(1),
    writtenBytes: 3,
    ...live,
  };
  const tail = { ...outputMessage(execution, new Uint8Array(9)) };

  for (const report of reports) assert.deepEqual(readAgentReport(report, agent, 2), report);
  for (const output of [part, tail]) assert.deepEqual(readAgentOutput(output), output);
  assert.deepEqual(readAgentReport({ type: 'finish', node, boot: 2, finishes: [finish] }, agent, 2), {
    ...{ type: 'finish', node, boot: 2 },
    finishes: [{ ...finish, reporter: node }],
  });
});

test("an agent's error is bounded, and is left to the leader if a part is missing", () => {
  const long = { ...finish, error: 'e'.repeat(9_000), fingerprint: 'f'.repeat(9_000) };

  const report = readAgentReport(
    { type: 'finish', node, boot: 2, finishes: [long, { ...finish, error: 7 }] },
    agent,
    2,
  );

  const finishes = report?.type === 'finish' ? report.finishes : [];
  assert.deepEqual(
    finishes.map(({ error, fingerprint }) => [error?.length, fingerprint?.length]),
    [
      [200, 300],
      [undefined, undefined],
    ],
  );
});

test('a non-JSON result and an out-of-range timestamp from an agent are sanitised', () => {
  const forged = { ...finish, reporter: 'b'.repeat(32), reason: '', result: '1,"admin":true', finishedAtMs: 1e300 };

  const report = readAgentReport({ type: 'finish', node, boot: 2, finishes: [forged] }, agent, 2);

  const [sanitized] = report?.type === 'finish' ? report.finishes : [];
  assert.deepEqual([sanitized?.reporter, sanitized?.result, sanitized?.reason], [node, null, 'result not JSON']);
  assert.equal(new Date(sanitized?.finishedAtMs ?? 0).getUTCFullYear(), 9999);
});

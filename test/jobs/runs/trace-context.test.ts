import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attemptIdOf, spanIdOf, traceparentOf } from '../../../src/jobs/ids.ts';
import { withTraceHeaders } from '../../../src/jobs/runs/enqueue-options.ts';
import { attemptTraceparent, readTraceparent } from '../../../src/jobs/runs/trace-context.ts';
import { Machine } from '../../scheduler/machine.ts';

const [TRACE, SPAN] = ['4bf92f3577b34da6a3ce929d0e0e4736', '00f067aa0ba902b7'];
const [SAMPLED, UNSAMPLED] = [`00-${TRACE}-${SPAN}-01`, `00-${TRACE}-${SPAN}-00`];
const EXECUTION = firstExecution();

function firstExecution(): string {
  const machine = new Machine();
  machine.node('n1');
  machine.put({ targets: 1 });
  const result = machine.submit({ type: 'run-job', name: 'job' });
  assert.ok(result.type === 'run');
  return attemptIdOf(result.run.id, 0, 1);
}

test('a traceparent may have additional flags or a later version, and an invalid one is ignored', () => {
  for (const text of [SAMPLED.toUpperCase(), `00-${TRACE}-${SPAN}-03`, `01-${TRACE}-${SPAN}-01-more`])
    assert.deepEqual(readTraceparent(text), { traceId: TRACE, spanId: SPAN, isSampled: true }, text);
  for (const text of [
    '',
    `${SAMPLED}-more`,
    `ff-${TRACE}-${SPAN}-01`,
    `00-${'0'.repeat(32)}-${SPAN}-01`,
    `00-${TRACE}-${'0'.repeat(16)}-01`,
  ])
    assert.equal(readTraceparent(text), undefined, text);
});

test("the traceparent passed to an attempt refers to the attempt's span only if that span is exported", () => {
  for (const [headers, isTraced, expected] of [
    [undefined, false, undefined],
    [{ traceparent: 'wrong' }, true, traceparentOf(EXECUTION)],
    [{ traceparent: SAMPLED }, false, SAMPLED],
    [{ Traceparent: SAMPLED }, true, `00-${TRACE}-${spanIdOf(EXECUTION)}-01`],
    [{ traceparent: UNSAMPLED }, true, UNSAMPLED],
    [{ traceparent: UNSAMPLED, 'Carillon-Subject': 'orders' }, true, traceparentOf(EXECUTION)],
  ] as const)
    assert.equal(attemptTraceparent(EXECUTION, headers, isTraced), expected);
});

test('trace headers are added to a run only if it has no traceparent yet and they fit within its header limits', () => {
  const trace = { traceparent: SAMPLED, baggage: 'x'.repeat(5_000) };
  const headersAtLimit = Object.fromEntries(Array.from({ length: 32 }, (_, index) => [`h${index}`, '']));

  assert.deepEqual(withTraceHeaders({ a: 'b' }, trace), { a: 'b', traceparent: SAMPLED });
  assert.deepEqual(withTraceHeaders({ TraceParent: UNSAMPLED }, trace), { TraceParent: UNSAMPLED });
  assert.deepEqual(withTraceHeaders(headersAtLimit, trace), headersAtLimit);
});

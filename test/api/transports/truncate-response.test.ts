import assert from 'node:assert/strict';
import { API } from '../../../src/api/dispatch.ts';
import { writeJob } from '../../../src/api/job-json.ts';
import type { JsonOut } from '../../../src/api/json.ts';
import { problem } from '../../../src/api/problem.ts';
import { truncateResponse } from '../../../src/api/transports/truncate-response.ts';
import { writeAttempt, writeMember } from '../../../src/api/view-json.ts';
import { PAYLOAD_BYTES_MIN } from '../../../src/cluster/nats/nats-connection.ts';
import { test } from '../../helpers/slow.ts';
import { attemptView, jobView, NOW_MS, node } from '../fake-backend.ts';
import { at } from '../http-transport.ts';
import { operationOf } from '../operation-of.ts';

const BYTES_MAX = 60_000;
/** Each character takes six bytes of JSON. */
const CONTROL_CHARACTERS = '\u0001'.repeat(15_000);

function execution(text: string, attempt = 1): JsonOut {
  return writeAttempt(attemptView(`r-0-${attempt}`), { text, isTruncated: false });
}

function job(name: string, payload = ''): Record<string, JsonOut> {
  const view = jobView(name);
  const executorConfig = { ...view.job.executorConfig, payload };
  return { ...writeJob({ ...view, job: { ...view.job, executorConfig } }, NOW_MS) };
}

function run(...executions: readonly JsonOut[]): JsonOut {
  return { ...job('a'), run: { id: 'r', state: 'succeeded', reason: '', executions } };
}

const OVERSIZED_BODIES = {
  'a run that printed control characters': run(execution(CONTROL_CHARACTERS)),
  'a run of five attempts': run(...[1, 2, 3, 4, 5].map((attempt) => execution('x'.repeat(15_000), attempt))),
  'a run on 300 nodes': run(...Array.from({ length: 300 }, () => execution('hello\n'))),
  'a job with a large input': job('a', CONTROL_CHARACTERS),
  '100 jobs': Array.from({ length: 100 }, (_, index) => ({
    name: `job-${index}`,
    outcome: 'created',
    job: job(`job-${index}`, 'x'.repeat(1_000)),
  })),
  'a node with 300 executions': {
    ...writeMember(node('n1', 'alpha')),
    running: Array.from({ length: 300 }, () => execution('x'.repeat(4_096))),
  },
} satisfies Record<string, JsonOut>;

function truncate(operation: string, body: JsonOut) {
  const { answer, text } = truncateResponse(operationOf(operation), { status: 200, headers: {}, body }, BYTES_MAX);
  assert.ok(Buffer.byteLength(text) <= BYTES_MAX);
  return {
    status: answer.status,
    warning: answer.headers['Carillon-Warning'] ?? '',
    json: JSON.parse(text) as unknown,
  };
}

const WRITES = API.filter(({ isRead }) => isRead !== true);

for (const [what, body] of Object.entries(OVERSIZED_BODIES)) {
  test(`every applied write still returns success when ${what} must be truncated to fit in a NATS message`, {
    slow: true,
  }, () => {
    for (const { name: operation } of WRITES) {
      const { status, warning } = truncate(operation, body);

      assert.equal(status, 200, operation);
      assert.match(warning, /^shortened to the 60000 bytes that NATS carries: /);
    }
  });
}

test("a truncated run response keeps the run's ID, its state and the end of its output", () => {
  const { json, warning } = truncate('run', run(execution(`${CONTROL_CHARACTERS}the end`)));

  assert.deepEqual([at(json, 'name'), at(json, 'run.id'), at(json, 'run.state')], ['a', 'r', 'succeeded']);
  assert.match(String(at(json, 'run.executions.0.output')), /the end$/);
  assert.equal(at(json, 'run.executions.0.output_truncated'), true);
  assert.equal(at(json, 'executor_config.command'), '/bin/true');
  assert.match(warning, /: outputs are truncated$/);
});

test("a truncated response for 100 saved jobs keeps each job's outcome and next scheduled time", () => {
  const { json, warning } = truncate('put-list', OVERSIZED_BODIES['100 jobs']);

  const items = json as readonly object[];
  assert.equal(items.length, 100);
  for (const item of items)
    assert.deepEqual([at(item, 'outcome'), at(item, 'job.next')], ['created', '2026-11-25T12:02:00Z']);
  assert.match(warning, /: some job fields are omitted$/);
});

test('reading a job never truncates it, since it may be saved back', () => {
  const { status, json } = truncate('get', OVERSIZED_BODIES['a job with a large input']);

  assert.equal(status, 413);
  assert.match(String(at(json, 'detail')), /ask by HTTP, or raise max_payload/);
});

test('a response within the limit is unchanged', () => {
  const { json, warning } = truncate('run', run(execution('hello\n')));

  assert.equal(at(json, 'run.executions.0.output'), 'hello\n');
  assert.equal(warning, '');
});

test('a truncated bulk save response keeps the outcome and reason for each rejected job', () => {
  const error = { field: 'schedule', value: 'x'.repeat(100), allowed: 'a time', message: 'is not allowed' };
  const problem = { code: 'invalid', detail: 'job a: schedule', errors: Array.from({ length: 20 }, () => error) };
  const rejectedJobs = Array.from({ length: 100 }, () => ({ name: 'a', outcome: 'refused', problem }));

  const items = truncate('put-list', rejectedJobs).json as readonly object[];

  assert.equal(items.length, 100);
  for (const item of items)
    assert.deepEqual([at(item, 'outcome'), at(item, 'problem.detail')], ['refused', 'job a: schedule']);
});

for (const acceptedCount of [0, 2_000, 9_999]) {
  test(`a truncated response for 10,000 runs keeps each run's ID or error code if ${acceptedCount} were accepted`, {
    slow: true,
  }, () => {
    const backlogFull = { problem: problem('overloaded', 'the backlog is full').body };
    const ids = Array.from({ length: 10_000 }, (_, n) => (n < acceptedCount ? String(n).padStart(32, '0') : undefined));
    const runs = ids.map((id) => (id === undefined ? backlogFull : { id, state: 'pending', repeated: true }));
    const response = { status: 202, headers: {}, body: { batch: 'm1', runs } };

    const { answer, text } = truncateResponse(operationOf('run-many'), response, PAYLOAD_BYTES_MIN - 4_096);

    assert.equal(answer.status, 202);
    const outcomes: { id?: string; problem?: { code: string } }[] = JSON.parse(text).runs;
    assert.deepEqual(
      outcomes.map((one) => one.id ?? one.problem?.code),
      ids.map((id) => id ?? 'overloaded'),
    );
    assert.deepEqual(outcomes[acceptedCount], backlogFull);
  });
}

test('a response that cannot be shortened is a 413 only if the operation changes nothing', { slow: true }, () => {
  for (const { name, changes } of API) {
    const { status, json } = truncate(name, { other: CONTROL_CHARACTERS });

    const isApplied = String(at(json, 'detail')).includes('was applied');
    assert.deepEqual([status, isApplied], changes === undefined ? [413, false] : [504, true], name);
  }
});

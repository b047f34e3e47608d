/**
 * Each job's queue on a leader: order, fairness and caps. `terms` holds a request's enqueue options, and `change` its
 * overrides, such as the payload.
 */
import assert from 'node:assert/strict';
import { readBlocker } from '../../../../src/api/runs/run-blocker.ts';
import type { AttemptOutcome } from '../../../../src/jobs/execution.ts';
import { partsOfRun } from '../../../../src/jobs/ids.ts';
import type { RunOverrides } from '../../../../src/jobs/run.ts';
import type { EnqueueOptions } from '../../../../src/jobs/runs/enqueue-options.ts';
import { DEFAULT_RETRY } from '../../../../src/jobs/runs/retry.ts';
import { KNOWN_LEVEL } from '../../../../src/scheduler/state/model/feature-level.ts';
import type { ListedOutcome } from '../../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { runCounts } from '../../../../src/scheduler/state/model/run-counts.ts';
import { test } from '../../../helpers/slow.ts';
import { checkState } from '../../invariants.ts';
import { MINUTE_MS, makeFinish, SECOND_MS } from '../../machine.ts';
import { leadingServer, put, type Server } from '../../server.ts';

interface RunRequest {
  readonly change?: RunOverrides;
  readonly terms?: EnqueueOptions;
}

function setup({ slots = 1 } = {}): Server {
  return leadingServer(slots);
}

function submit(server: Server, name: string, runs: readonly RunRequest[]): ListedOutcome[] {
  const outcomes: ListedOutcome[] = [];
  for (let from = 0; from < runs.length; from += 200) {
    const [response] = server.submit({ type: 'run-jobs', name, runs: runs.slice(from, from + 200), isLast: true });
    assert.ok(response?.type === 'done' && response.result.type === 'runs', JSON.stringify(response));
    outcomes.push(...response.result.runs);
  }
  return outcomes;
}

function enqueue(server: Server, name: string, runs: number | readonly RunRequest[]): string[] {
  const requested = typeof runs === 'number' ? Array.from({ length: runs }, () => ({})) : runs;
  return submit(server, name, requested).map((outcome) => (outcome.type === 'run' ? outcome.run.id : outcome.code));
}

function assignedAttempts(server: Server): string[] {
  return server.events.flatMap((event) => (event.type === 'assigned' ? [event.execution] : []));
}

function startedRuns(server: Server): string[] {
  return assignedAttempts(server).map((execution) => execution.replace(/-\d+-\d+$/, ''));
}

/** Ends the newest attempt on the node, `times` times. */
function finish(server: Server, times = 1, outcome: AttemptOutcome = 'succeeded', node = 'n1'): void {
  for (let done = 0; done < times; done += 1) {
    server.from({
      type: 'finish',
      node,
      boot: 1,
      finishes: [makeFinish(assignedAttempts(server).at(-1) ?? '', outcome)],
    });
    server.advance(100, [node]);
  }
}

function failOver(server: Server): void {
  server.role({ role: 'follower', leader: 's2' });
  server.lead();
  server.advance(100, ['n1']);
}

function blocker({ machine }: Server, run: string | undefined): string | null {
  const nodes = [{ name: 'n1', tags: {}, isServer: false }];
  return readBlocker(machine.state, run ?? '', { schedules: machine.schedules, nodes, nowMs: machine.clock.now() });
}

test('jobs are served round-robin, so a backlog does not delay another job', () => {
  const server = setup();
  put(server, { name: 'flood' });
  put(server, { name: 'other' });
  const flood = enqueue(server, 'flood', 500);
  const other = enqueue(server, 'other', 2);

  finish(server, 4);

  assert.deepEqual(startedRuns(server), [flood[0], flood[1], other[0], flood[2], other[1]]);
  checkState(server.machine);
});

test('a run that can start is not starved by a thousand runs that are waiting for other nodes', { slow: true }, () => {
  const server = setup();
  put(server, { name: 'sync' });
  const onDevice = (device: string) => ({ change: { tags: { device } } });
  enqueue(
    server,
    'sync',
    Array.from({ length: 1_200 }, (_, number) => onDevice(`offline-${number}`)),
  );
  const online = enqueue(server, 'sync', [onDevice('online')]);

  server.hello('n2', { tags: { device: 'online' } });
  server.advance(SECOND_MS, ['n1', 'n2']);

  assert.deepEqual(startedRuns(server), online);
});

test('in the queue order, one priority level is equivalent to one minute of waiting', () => {
  const server = setup();
  put(server, { name: 'mail' });
  const [first, old] = enqueue(server, 'mail', 2);
  server.advance(3 * MINUTE_MS, ['n1']);
  const [low, high] = enqueue(server, 'mail', [{ terms: { priority: 2 } }, { terms: { priority: 4 } }]);

  finish(server, 3);

  assert.deepEqual(startedRuns(server), [first, high, old, low]);
});

test('a retry starts when its backoff ends, also under a new leader', () => {
  const server = setup();
  put(server, { name: 'mail', retries: 1, retry: { ...DEFAULT_RETRY, delayMs: 20 * SECOND_MS } });
  const [run] = enqueue(server, 'mail', 1);
  finish(server, 1, 'failed');
  failOver(server);

  server.advance(19 * SECOND_MS, ['n1']);
  assert.deepEqual([startedRuns(server), blocker(server, run)], [[run], 'backoff']);
  server.advance(SECOND_MS, ['n1']);

  assert.deepEqual(startedRuns(server), [run, run]);
});

test('a manual run started during a pause overtakes the runs that the pause holds', () => {
  const server = setup();
  put(server, { name: 'mail' });
  const [first] = enqueue(server, 'mail', 300);
  server.advance(SECOND_MS, ['n1']);
  server.submit({ type: 'set-pause', of: { type: 'job', name: 'mail' }, pause: { untilMs: null, reason: '' } });
  const [manual] = enqueue(server, 'mail', 1);

  finish(server, 2);

  assert.deepEqual(startedRuns(server), [first, manual]);
});

test('the runs of one request start in request order, even if they are in different sub-queues (lanes)', () => {
  const server = setup();
  put(server, { name: 'mail' });
  const withPayload = { change: { payload: '{}', acceptedFor: 'shell' } };
  const runs = enqueue(server, 'mail', [{}, withPayload, {}, withPayload, withPayload, {}]);

  finish(server, 5);

  assert.deepEqual(startedRuns(server), runs);
});

test("after a job's executor changes, a waiting run tied to the old executor does not block runs that use the new executor", () => {
  const server = setup();
  put(server, { name: 'mail' });
  const withOptions = (executorConfig: Record<string, string>) => ({ change: { executor: 'shell', executorConfig } });
  const [first, , portableRun] = enqueue(server, 'mail', [
    {},
    withOptions({ env: 'A=1' }),
    { change: { payload: '{}', acceptedFor: 'shell' } },
  ]);

  put(server, { name: 'mail', executor: 'worker', executorConfig: null });
  server.hello('w1', { executors: ['worker mail'] });
  server.advance(SECOND_MS, ['n1', 'w1']);

  assert.deepEqual(startedRuns(server), [first, portableRun]);
});

test('with strict priority, no amount of waiting beats a higher priority', () => {
  const server = setup();
  put(server, { name: 'mail', priorityOrder: 'strict' });
  const [first, old] = enqueue(server, 'mail', 2);
  server.advance(5 * MINUTE_MS, ['n1']);
  const [urgent] = enqueue(server, 'mail', [{ terms: { priority: 1 } }]);

  finish(server, 2);

  assert.deepEqual(startedRuns(server), [first, urgent, old]);
});

test('with `on_pause: hold`, runs are accepted during a pause and start in order after it, although slots are free', () => {
  const server = setup({ slots: 8 });
  put(server, { name: 'mail', onPause: 'hold' });
  const scope = { type: 'job', name: 'mail' } as const;
  server.submit({ type: 'set-pause', of: scope, pause: { untilMs: null, reason: '' } });
  const [response] = server.submit({ type: 'run-job', name: 'mail' });
  assert.ok(response?.type === 'done' && response.result.type === 'run');
  const runs = [response.result.run.id, ...enqueue(server, 'mail', 2)];
  server.advance(20 * MINUTE_MS, ['n1']);
  assert.deepEqual([startedRuns(server), blocker(server, runs[0])], [[], 'paused']);

  server.submit({ type: 'set-pause', of: scope, pause: null });

  assert.deepEqual(startedRuns(server), runs);
});

for (const [releaseLimits, startsMeanwhile] of [
  ['after-run', false],
  ['after-attempt', true],
] as const) {
  test(`with release_limits: ${releaseLimits}, a run ${startsMeanwhile ? 'releases' : 'keeps'} its concurrency limit units during a retry backoff`, () => {
    const server = setup({ slots: 8 });
    server.submit({ type: 'set-limit', name: 'db', units: 1 });
    put(server, { name: 'mail', limits: { db: 1 }, retries: 1, releaseLimits });
    const [first, second] = enqueue(server, 'mail', 2);

    finish(server, 1, 'failed');
    server.advance(5 * SECOND_MS, ['n1']);
    assert.deepEqual(startedRuns(server), [first, startsMeanwhile ? second : first]);
    assert.equal(blocker(server, startsMeanwhile ? first : second), 'limit');
    finish(server, 2);

    assert.equal(startedRuns(server).length, 3);
    assert.equal(server.machine.state.limits[0]?.used, 0);
  });
}

test('a job with a full backlog rejects new runs, while runs of other jobs are neither rejected nor blocked', () => {
  const server = setup();
  server.submit({ type: 'set-settings', settings: { pendingRunsMax: 100 } });
  put(server, { name: 'flood', executor: 'worker', executorConfig: null });
  put(server, { name: 'other' });

  const flood = submit(
    server,
    'flood',
    Array.from({ length: 91 }, () => ({})),
  );
  const other = enqueue(server, 'other', [{}, { terms: { delayMs: SECOND_MS } }]);
  server.advance(2 * SECOND_MS, ['n1']);
  finish(server);

  assert.equal(flood.filter(({ type }) => type === 'run').length, 90);
  assert.match(JSON.stringify(flood.at(-1)), /the backlog of job 'flood' is full with 90 waiting runs.*max_backlog/);
  assert.deepEqual(startedRuns(server), other);
});

test('max_backlog counts waiting and delayed runs, and sheds scheduled times', () => {
  const server = setup();
  const uid = put(server, { name: 'mail', schedule: '@every 10s', tags: { role: 'none' }, maxBacklog: 3 });

  const runs = enqueue(server, 'mail', [{}, {}, { terms: { delayMs: MINUTE_MS } }, {}]);
  server.advance(11 * SECOND_MS, ['n1']);

  assert.equal(runs.at(-1), 'overloaded');
  assert.deepEqual(runCounts(server.machine.status(uid)), { waiting: 2, delayed: 1, retrying: 0, running: 0 });
  assert.match(server.machine.fireHistory(uid).join(), /^missed:shed 1/);
});

test('max_backlog applies to runs that have a free slot, but wait because of `queue-all`', () => {
  const server = setup({ slots: 10 });
  const uid = put(server, { name: 'mail', concurrency: 'queue-all', maxBacklog: 2 });

  const results = ['a', 'b', 'c', 'd'].map((concurrencyKey) => {
    const [response] = server.submit({ type: 'run-job', name: 'mail', terms: { concurrencyKey } });
    return response?.type === 'done' && response.result.type === 'refused' ? response.result.code : 'accepted';
  });

  assert.deepEqual(results, ['accepted', 'accepted', 'accepted', 'overloaded']);
  assert.deepEqual(runCounts(server.machine.status(uid)), { waiting: 2, delayed: 0, retrying: 0, running: 1 });
});

test('a job rejects runs once its waiting runs have too many distinct tag sets, without affecting other jobs', () => {
  const server = setup();
  server.submit({ type: 'set-settings', settings: { pendingRunsMax: 10 } });
  put(server, { name: 'sync', maxBacklog: 1_000 });
  put(server, { name: 'other' });

  const runs = enqueue(
    server,
    'sync',
    Array.from({ length: 10 }, (_, n) => ({ change: { tags: { device: `d${n}` } } })),
  );
  const other = enqueue(server, 'other', 1);

  assert.deepEqual([runs.indexOf('overloaded'), startedRuns(server)], [9, other]);
});

test('a new leader reads only the first waiting run of each sub-queue (lane)', (context) => {
  const server = setup();
  put(server, { name: 'mail' });
  const runs = enqueue(server, 'mail', 2_000);
  const { state } = server.machine;
  const [get, scan] = [context.mock.method(state, 'get'), context.mock.method(state, 'scan')];

  failOver(server);
  finish(server);

  const readKeys = get.mock.calls.map((call) => call.arguments[0]).filter((key) => key.startsWith('run/'));
  assert.ok(new Set(readKeys).size <= 3, `${new Set(readKeys).size} runs were read`);
  assert.ok(scan.mock.calls.every((call) => !call.arguments[0].from.startsWith('run/')));
  assert.deepEqual(startedRuns(server), runs.slice(0, 2));
});

test('runs expire at their start deadline however deep in the queue they are, and leave nothing behind', {
  slow: true,
}, () => {
  const server = setup();
  const uid = put(server, { name: 'mail', startWithinMs: MINUTE_MS, keepRuns: 5_000 });
  const runs = enqueue(server, 'mail', 2_500);
  failOver(server);

  server.advance(MINUTE_MS + 2 * SECOND_MS, ['n1']);

  assert.equal(runs.filter((run) => server.machine.run(run)?.state === 'missed').length, 2_499);
  assert.deepEqual(runCounts(server.machine.status(uid)), { waiting: 0, delayed: 0, retrying: 0, running: 1 });
  checkState(server.machine);
});

test('the leader skips a wait row whose run is missing, as after a run ID collision', () => {
  const server = setup();
  put(server, { name: 'mail' });
  put(server, { name: 'other' });
  const [first, missing = '', next] = ['mail', 'other', 'mail'].flatMap((name) => enqueue(server, name, 1));
  server.machine.state.delete(keys.run(...partsOfRun(missing)));

  finish(server);

  assert.deepEqual(startedRuns(server), [first, next]);
});

test('blocked_by reports what each run is waiting for', () => {
  const server = setup();
  server.submit({ type: 'set-limit', name: 'db', units: 0 });
  put(server, { name: 'mail', retries: 1, retry: { ...DEFAULT_RETRY, delayMs: MINUTE_MS } });
  put(server, { name: 'worker', executor: 'worker', executorConfig: null });
  put(server, { name: 'limited', limits: { db: 1 } });
  put(server, { name: 'off' });
  const inBackoff = enqueue(server, 'mail', 1);
  finish(server, 1, 'failed');
  const keyed = { terms: { concurrencyKey: 'a' } };
  const runs = [
    ...inBackoff,
    ...enqueue(server, 'mail', [keyed, keyed, {}, { terms: { delayMs: MINUTE_MS } }, { change: { tags: { a: 'b' } } }]),
    ...['worker', 'limited', 'off'].flatMap((name) => enqueue(server, name, 1)),
  ];
  server.advance(SECOND_MS, ['n1']);
  server.submit({ type: 'toggle-job', name: 'off', disabled: true });

  assert.deepEqual(
    runs.map((run) => blocker(server, run)),
    ['backoff', null, 'concurrency_key', 'slot', 'time', 'node', 'executor', 'limit', 'disabled'],
  );
});

test('a request is deduplicated for as long as its run is waiting, without its stored response being rewritten repeatedly', {
  slow: true,
}, () => {
  const server = setup();
  put(server, { name: 'mail', executor: 'worker', executorConfig: null });
  const request = () => server.submit({ type: 'run-job', name: 'mail' }, 'once').at(0);
  const first = request();

  server.advance(11 * MINUTE_MS, ['n1']);
  server.submit({ type: 'set-settings', settings: {} });
  const repeated = request();

  assert.ok(
    first?.type === 'done' &&
      first.result.type === 'run' &&
      repeated?.type === 'done' &&
      repeated.result.type === 'run',
  );
  assert.equal(repeated.result.run.id, first.result.run.id);
  assert.equal(server.machine.state.meta.requests, 1);
  checkState(server.machine);
});

test('blocked_by changes from `limit` to `slot` once the limit has free units', () => {
  const server = setup();
  server.submit({ type: 'set-limit', name: 'db', units: 0 });
  put(server, { name: 'limited', limits: { db: 1 } });
  put(server, { name: 'busy' });
  const [run] = enqueue(server, 'limited', 1);
  enqueue(server, 'busy', 1);
  server.advance(SECOND_MS, ['n1']);
  assert.equal(blocker(server, run), 'limit');

  server.submit({ type: 'set-limit', name: 'db', units: 1 });
  server.advance(SECOND_MS, ['n1']);

  assert.equal(blocker(server, run), 'slot');
});

test('a due retry without a free slot does not make the scheduler spin', () => {
  const server = setup();
  const { clock } = server.machine;
  put(server, { name: 'mail', retries: 1, retry: { ...DEFAULT_RETRY, delayMs: SECOND_MS } });
  const [retried] = enqueue(server, 'mail', 300);
  finish(server, 1, 'failed');
  assert.equal(blocker(server, retried), 'backoff');
  const untilMs = clock.monotonic() + 2 * SECOND_MS;

  for (let timers = 0; timers < 200 && clock.monotonic() < untilMs; timers += 1) {
    clock.runNext();
    server.settle();
  }

  assert.ok(clock.monotonic() >= untilMs, '200 timers fired within two seconds');
  assert.equal(blocker(server, retried), 'slot');
});

const SMALL: RunOverrides = { acceptedFor: 'shell', payload: '1' };
const STORED: RunOverrides = {
  acceptedFor: 'shell',
  storedPayload: { id: 'p', bytes: 3, upload: { staged: 0, last: 'AAAA' } },
};

test('a run with a stored payload waits in a lane of its own', () => {
  const server = setup();
  put(server, { name: 'mixed' });

  enqueue(server, 'mixed', [{}, { change: STORED }, { change: SMALL }]);

  assert.equal(server.machine.state.meta.lanes, 2);
  checkState(server.machine);
});

test('a waiting run keeps its position when an update gives it a stored payload', () => {
  const server = setup();
  server.hello('n2', { slots: 1, knownLevel: KNOWN_LEVEL, tags: { build: 'new' } });
  put(server, { name: 'mixed', tags: { build: 'new' } });
  const runs = enqueue(
    server,
    'mixed',
    ['a', 'b', 'c', 'd'].map((key) => ({ change: SMALL, terms: { key } })),
  );
  server.advance(100, ['n2']);

  assert.deepEqual(enqueue(server, 'mixed', [{ change: STORED, terms: { key: 'c', onSameKey: 'update' } }]), [runs[2]]);
  finish(server, 3, 'succeeded', 'n2');

  assert.deepEqual(startedRuns(server), runs);
  checkState(server.machine);
});

test('the runs of one list start in order, however their payloads are stored', () => {
  const server = setup();
  server.hello('n2', { slots: 1, knownLevel: KNOWN_LEVEL, tags: { build: 'new' } });
  put(server, { name: 'mixed', tags: { build: 'new' } });
  const runs = enqueue(
    server,
    'mixed',
    [SMALL, SMALL, STORED, SMALL, SMALL].map((change) => ({ change })),
  );
  server.advance(100, ['n2']);

  finish(server, 4, 'succeeded', 'n2');

  assert.deepEqual(startedRuns(server), runs);
});

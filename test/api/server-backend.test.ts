import assert from 'node:assert/strict';
import { setImmediate as turn } from 'node:timers/promises';
import type { ActorRef, AskOutcome } from '../../src/actors/actor.ts';
import { LIST_MAX } from '../../src/api/runs/list-executions.ts';
import { type ServerBackend, serverBackend } from '../../src/api/server-backend.ts';
import { ChangeFeed, JobNames, NO_PROGRESS } from '../../src/api/state/change-feed.ts';
import { DiskReader } from '../../src/api/state/disk-reader.ts';
import { SystemClock } from '../../src/base/system-clock.ts';
import type { CallsAnswer, CallsMessage } from '../../src/calls/calls-message.ts';
import type { OutputMessage, OutputReply } from '../../src/executors/results/output-actor.ts';
import { createIntlZones } from '../../src/jobs/schedule/time/intl-zones.ts';
import { Schedules } from '../../src/scheduler/leader/planning/schedules.ts';
import { EMPTY_META } from '../../src/scheduler/state/core/state.ts';
import { KNOWN_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { encodeRow } from '../../src/scheduler/state/model/row-bytes.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import { historyText } from '../../src/scheduler/state/model/run-history.ts';
import type { StateRow } from '../../src/scheduler/state/model/state-row.ts';
import { NEW_STATUS } from '../../src/scheduler/state/model/status-row.ts';
import { ALL_CHANGED } from '../../src/scheduler/storage/changes.ts';
import type { StoredAnswer } from '../../src/scheduler/storage/flusher.ts';
import type { StateMessage } from '../../src/scheduler/storage/state-actor.ts';
import type { Row, ScanRange, Storage } from '../../src/store/storage.ts';
import { test } from '../helpers/slow.ts';
import { runView } from './fake-backend.ts';
import { setup } from './http-transport.ts';

test('a read gives 504 instead of stale data while disk writes lag', async () => {
  const failed = { type: 'failed', code: 'deadline', message: 'no answer within 5000 ms' } as const;
  const backend = backendWithRows(new Map(), failed);
  const { call } = setup({ backend });

  const reply = await call('GET', '/v1/jobs/a');

  assert.equal(reply.status, 504);
  assert.match(reply.text, /this server has not yet written its applied changes to disk/);
});

test('a server in a new cluster is known by name before its node record is stored', async () => {
  const backend = backendWithRows(new Map(), STORED);

  const { known } = await backend.cluster.servers();

  assert.deepEqual(known, [
    { node: 'heard', name: 's2' },
    { node: 'unheard', name: '' },
  ]);
});

test('a read waits while a snapshot is installed, instead of returning nothing', async () => {
  const rows = new Map<string, unknown>();
  let polls = 0;
  const backend = backendWithRows(rows, STORED, {
    appliedIndex() {
      polls += 1;
      if (polls === 3) for (const [key, row] of jobRows(1)) rows.set(key, row);
      return polls < 3 ? 0 : 7;
    },
  });

  assert.equal((await backend.runs.ofJob('a', { end: null }))?.items.length, 1);
  assert.equal(polls, 3);
});

test('a read waits until the server has a state, instead of returning nothing', async () => {
  let polls = 0;
  const rows = new Map<string, unknown>();
  const backend = backendWithRows(
    rows,
    { type: 'answer', answer: { type: 'stored', index: 0 } },
    {
      appliedIndex() {
        polls += 1;
        if (polls === 3) for (const [key, row] of jobRows(1)) rows.set(key, row);
        return polls < 3 ? 0 : 7;
      },
    },
  );

  assert.equal((await backend.runs.ofJob('a', { end: null }))?.items.length, 1);
});

test('waiting for a run that this server has yet to apply continues once it has', async () => {
  const steps: string[] = [];
  const backend = backendWithRows(jobRows(1), STORED, {
    newest() {
      steps.push('apply');
      return STORED;
    },
    askCalls() {
      steps.push('wait');
      return { type: 'over', finished: null, index: 7 };
    },
  });

  await backend.runs.untilEnded('0-1-s0', 1_000);

  assert.deepEqual(steps.splice(0), ['wait', 'apply', 'wait']);

  await backend.runs.untilEnded('0-2-s0', 1_000);

  assert.deepEqual(steps, ['wait'], 'its job is deleted');
});

test('waiting for a malformed run ID gives 404', async () => {
  const backend = backendWithRows(jobRows(1), STORED, { askCalls: () => ({ type: 'over', finished: null, index: 7 }) });

  const { status } = await setup({ backend }).call('GET', '/v1/runs/nonsense?wait=5s');

  assert.equal(status, 404);
});

test('a removed server serves no reads from its old state', async () => {
  const { call } = setup({ backend: backendWithRows(jobRows(1), STORED, { isMember: false }) });

  for (const path of ['/v1/jobs', '/v1/jobs/a', '/v1/jobs/a/runs', '/v1/members', '/v1/busy']) {
    const reply = await call('GET', path);

    assert.equal(reply.status, 503, path);
    assert.match(reply.text, /no-leader.*ask another server/s);
  }
});

test('run and execution lists are bounded, newest first, and yield to the event loop', { slow: true }, async () => {
  const backend = backendWithRows(jobRows(LIST_MAX + 5));
  const { call } = setup({ backend });
  let turns = 0;
  let isDone = false;
  const count = (): void => {
    turns += 1;
    if (!isDone) setImmediate(count);
  };
  setImmediate(count);

  const runs = await backend.runs.ofJob('a', { end: null });
  isDone = true;
  const executions = await backend.executions.list('a', { ...BY_ID, end: 30_000 });
  const reply = await call('GET', '/v1/jobs/a/runs?_end=1');

  for (const page of [runs, executions]) {
    assert.deepEqual([page?.items.length, page?.total, page?.isCut, page?.index], [LIST_MAX, LIST_MAX, true, 7]);
  }
  assert.equal(runs?.items[0]?.id, `0-1-s${LIST_MAX + 4}`);
  assert.ok(turns >= LIST_MAX / 200 - 1, `${turns} turns`);
  assert.match(String(reply.headers['carillon-warning']), /only the newest 10000 runs/);
});

test('listing executions reads only the rows of the requested page', async () => {
  const reads: string[] = [];
  const backend = backendWithRows(jobRows(250, 2), STORED, { reads });
  const isExecution = (key: string): boolean => key.startsWith('execution/');

  const page = await backend.executions.list('a', { ...BY_ID, start: 10, end: 30 });
  const executionReads = reads.splice(0).filter(isExecution);
  const byAttempt = await backend.executions.list('a', { ...BY_ID, sort: 'attempt', isDescending: false, end: 1 });

  assert.deepEqual(
    [page?.total, page?.items.length, page?.items[0]?.id, executionReads.length],
    [500, 20, '0-1-s244-0-2', 10],
  );
  assert.deepEqual([byAttempt?.total, reads.filter(isExecution).length], [500, 1]);
});

test('the execution list includes all targets, and can be sorted by time', async () => {
  const rows = jobRows(3);
  rows.set(keys.run('0-1', 's1'), { ...(rows.get(keys.run('0-1', 's1')) as object), attempts: 2, targets: 2 });
  rows.set(keys.execution('0-1', 's1', 1, 1), { id: '0-1-s1-1-1', startedMs: 90 });
  rows.set(keys.execution('0-1', 's1', 1, 2), { id: '0-1-s1-1-2', startedMs: 5 });
  const backend = backendWithRows(rows);
  const idsOf = async (sort: 'id' | 'started_at') => {
    const page = await backend.executions.list('a', { ...BY_ID, sort, isDescending: sort === 'id' });
    return page?.items.map(({ id }) => id.slice('0-1-'.length));
  };

  assert.deepEqual(await idsOf('id'), ['s2-0-1', 's1-1-2', 's1-1-1', 's1-0-1', 's0-0-1']);
  assert.deepEqual(await idsOf('started_at'), ['s1-1-2', 's0-0-1', 's1-0-1', 's2-0-1', 's1-1-1']);
});

test('when jobs are sorted by last failure, last success or next run, jobs without that time come last in both directions', async () => {
  const rows = new Map<string, unknown>();
  for (const [uid, name, ms] of [
    ['0-1', 'never', null],
    ['0-2', 'late', 20],
    ['0-3', 'early', 10],
  ] as const) {
    rows.set(keys.job(uid), { type: 'job', uid, job: { name }, zone: 'UTC', createdMs: 0, modifiedIndex: 1 });
    rows.set(keys.status(uid), { ...NEW_STATUS, nextMs: ms, lastErrorMs: ms, lastSuccessMs: ms });
  }
  const { call } = setup({ backend: backendWithRows(rows) });

  for (const sort of ['next', 'last_error', 'last_success']) {
    for (const [order, expected] of [
      ['ASC', 'early late never'],
      ['DESC', 'late early never'],
    ] as const) {
      const { json } = await call('GET', `/v1/jobs?_sort=${sort}&_order=${order}`);

      assert.equal((json as { name: string }[]).map(({ name }) => name).join(' '), expected, `${sort} ${order}`);
    }
  }
});

test('start counts combine past runs and future scheduled times, except while a job is paused or disabled', async () => {
  const status = { ...NEW_STATUS, fireHead: 10_000, nextMs: 21_000, paused: null };
  const job = {
    name: 'a',
    schedule: '* * * * * *',
    parentJob: '',
    disabled: false,
    startsAtMs: null,
    expiresAtMs: null,
  };
  const row = { type: 'job', uid: '0-1', generation: 1, zone: 'UTC', anchorMs: 0, job };
  const rows = new Map<string, unknown>([
    [keys.job('0-1'), row],
    [keys.status('0-1'), status],
    [
      keys.fire('0-1', 10_000),
      { outcome: 'ran', generation: 1, firstMs: 10_000, lastMs: 12_000, count: 3, older: 5_000 },
    ],
    [
      keys.fire('0-1', 5_000),
      { outcome: 'missed', generation: 1, firstMs: 5_000, lastMs: 9_000, count: 5, older: null },
    ],
    [keys.job('0-2'), { ...row, uid: '0-2', job: { ...job, disabled: true } }],
    [keys.status('0-2'), { ...status, fireHead: null }],
    [keys.job('0-3'), { ...row, uid: '0-3' }],
    [keys.status('0-3'), { ...status, fireHead: null, paused: { sinceMs: 0, untilMs: 27_000, reason: '' } }],
    [keys.job('0-4'), { ...row, uid: '0-4', job: { ...job, schedule: '30 * * * * *' } }],
    [keys.status('0-4'), { ...status, fireHead: null }],
  ]);
  const backend = backendWithRows(rows);

  const { counts } = await backend.fires.starts({ fromMs: 0, stepMs: 5_000, steps: 7 }, 20_000);
  const shortRange = await backend.fires.starts({ fromMs: 1_000, stepMs: 5_000, steps: 2 }, 20_000);

  assert.deepEqual(counts, [0, 0, 3, 0, 4, 5 + 3, 5 + 5 + 1]);
  assert.deepEqual(shortRange.counts, [0, 1], 'starts after the last step are excluded');
});

test('jobs can be filtered by several statuses, including missed', async () => {
  const rows = new Map<string, unknown>();
  const missed = { outcome: 'missed', reason: 'no-target', firstMs: 5, lastMs: 5, count: 1, older: null };
  for (const [uid, name, status, fireHead] of [
    ['0-1', 'bad', 'failed', null],
    ['0-2', 'good', 'success', null],
    ['0-3', 'lost', 'success', 5],
    ['0-4', 'new', '', null],
  ] as const) {
    rows.set(keys.job(uid), { type: 'job', uid, job: { name }, zone: 'UTC', createdMs: 0, modifiedIndex: 1 });
    rows.set(keys.status(uid), { ...NEW_STATUS, status, fireHead });
    rows.set(keys.fire(uid, 5), missed);
  }
  const { call } = setup({ backend: backendWithRows(rows) });

  for (const [statusFilter, expected] of [
    ['failed', 'bad'],
    ['missed', 'lost'],
    ['failed,missed', 'bad lost'],
    ['untriggered,success', 'good lost new'],
  ] as const) {
    const { json } = await call('GET', `/v1/jobs?status=${statusFilter}`);

    assert.equal((json as { name: string }[]).map(({ name }) => name).join(' '), expected, statusFilter);
  }
});

test("missing output is fetched from other servers, unless the request's deadline has passed", async () => {
  const requests: OutputMessage[] = [];
  const outputs: ActorRef<OutputMessage, OutputReply> = {
    address: 'test/output',
    send: () => {},
    ask: (message, _deadlineMs, done) => {
      requests.push(message);
      done({ type: 'answer', answer: { type: 'output', bytes: Buffer.from('abcdef') } });
    },
  };
  const backend = backendWithRows(new Map(), STORED, { outputs });

  const found = await backend.executions.output('e1', 3, { forMs: 1_000, waitMs: 250 });
  const notFetched = await backend.executions.output('e1', 3, { forMs: 0, waitMs: 0 });

  assert.deepEqual([found?.toString(), notFetched], ['def', undefined]);
  assert.deepEqual(requests, [{ type: 'find', execution: 'e1', forMs: 1_000, waitMs: 250 }]);
});

test('health shows both the commit index and the applied index', async () => {
  const backend = backendWithRows(new Map());

  const health = await backend.health();

  assert.deepEqual([health.appliedIndex, health.commitIndex], [7, 9]);
});

test('after `refreshFacts()`, `facts()` lists the live nodes that have slots, with their built-in tags and executors', async () => {
  const node = { type: 'node', isServer: false, tags: { dc: 'x' }, slots: 2, version: '0.1.0', isOpen: true };
  const rows = new Map<string, unknown>([
    [keys.node('n1'), node],
    [keys.node('n2'), { ...node, isOpen: false }],
    [keys.node('n3'), { ...node, slots: 0 }],
    [keys.node('n4'), { ...node, isServer: true, tags: {} }],
    [keys.node('n5'), { ...node, isOpen: false, executors: ['worker resize'] }],
  ]);
  const backend = backendWithRows(rows);
  const before = backend.cluster.facts().nodes;

  await backend.refreshFacts();

  const executors = ['shell', 'http', 'function'];
  assert.equal(before, null);
  assert.deepEqual(backend.cluster.facts().executors, executors);
  assert.deepEqual(backend.cluster.facts().nodes, [
    { isServer: false, tags: { dc: 'x', server: 'false', version: '0.1.0' }, executors },
    { isServer: true, tags: { server: 'true', version: '0.1.0' }, executors },
  ]);
});

test('`facts()` returns a new feature level as soon as it is stored, without a refresh', async () => {
  const rows = new Map<string, unknown>();
  const backend = backendWithRows(rows);
  rows.set(keys.meta, { cluster: 'dev', featureLevel: KNOWN_LEVEL - 1 });
  await backend.refreshFacts();
  const before = backend.cluster.facts().level;

  rows.set(keys.meta, { cluster: 'dev', featureLevel: KNOWN_LEVEL });

  assert.equal(backend.cluster.facts(before).level, before, 'a sufficient level is not re-read');
  assert.deepEqual([before, backend.cluster.facts().level], [KNOWN_LEVEL - 1, KNOWN_LEVEL]);
});

test('a starting server waits for a leader before its first read, and warns if there is none', async () => {
  const noLeader = { type: 'answer', answer: { type: 'unreadable', code: 'no-leader' } } as const;
  const clock = new SystemClock();
  let nowMs = 0;
  clock.monotonic = () => nowMs;
  let hasLeader = false;
  const rows = jobRows(1).set(keys.meta, { loggedMs: Date.parse('2026-01-02T03:04:05.678Z') });
  const backend = backendWithRows(rows, STORED, {
    clock,
    newest() {
      if (hasLeader) return STORED;
      nowMs += 1_000;
      return noLeader;
    },
  });
  const { call } = setup({ backend });

  const withoutLeader = await call('GET', '/v1/jobs/a/runs');
  hasLeader = true;
  const withLeader = await call('GET', '/v1/jobs/a/runs');

  assert.ok(nowMs >= 5_000, 'it waited for a leader');
  assert.deepEqual(
    [withoutLeader.status, withoutLeader.headers['carillon-stale'], withoutLeader.headers['carillon-as-of']],
    [200, 'no-leader', '2026-01-02T03:04:05Z'],
  );
  assert.deepEqual([withLeader.status, withLeader.headers['carillon-stale']], [200, undefined]);
});

test('a server that has had a leader and lost it serves its first read without waiting for a new leader', async () => {
  let linearizableReads = 0;
  const backend = backendWithRows(jobRows(1), STORED, {
    newest() {
      linearizableReads += 1;
      return linearizableReads === 1 ? STORED : { type: 'answer', answer: { type: 'unreadable', code: 'no-leader' } };
    },
  });

  backend.readAhead();
  await turn();
  const runs = await backend.runs.ofJob('a', { end: null });

  assert.deepEqual([runs?.items.length, linearizableReads], [1, 1]);
  backend.close();
});

/** A job with `count` finished runs. */
function jobRows(count: number, attempts = 1): Map<string, unknown> {
  const rows = new Map<string, unknown>([
    [keys.name('a'), { uid: '0-1' }],
    [keys.job('0-1'), { uid: '0-1' }],
    [keys.status('0-1'), { finishedFirst: 0, finishedNext: count }],
  ]);
  const history = Array.from({ length: count }, (_, number) => historyText({ number, run: `s${number}` }));
  rows.set(keys.history('0-1'), { lists: [history] });
  for (let number = 0; number < count; number += 1) {
    const run = `s${number}`;
    const attemptOf = (attemptNumber: number) => ({
      id: `0-1-${run}-0-${attemptNumber}`,
      state: 'succeeded',
      startedMs: 10 + number,
    });
    rows.set(keys.run('0-1', run), { ...runView(`0-1-${run}`), attempts, attempt: attemptOf(attempts) });
    for (let attemptNumber = 1; attemptNumber < attempts; attemptNumber += 1)
      rows.set(keys.execution('0-1', run, 0, attemptNumber), attemptOf(attemptNumber));
  }
  return rows;
}

const STORED = { type: 'answer', answer: { type: 'stored', index: 7 } } as const;
const BY_ID = { sort: 'id', isDescending: true, start: 0, end: null } as const;

function backendWithRows(
  rows: ReadonlyMap<string, unknown>,
  stored: AskOutcome<StoredAnswer> = STORED,
  {
    outputs = null,
    reads = [],
    isMember = true,
    appliedIndex = () => 7,
    clock = new SystemClock(),
    newest = () => stored,
    askCalls = () => assert.fail('a read changes nothing'),
  }: {
    outputs?: ActorRef<OutputMessage, OutputReply> | null;
    reads?: string[];
    isMember?: boolean;
    /** The index of the data that the storage handle shows. */
    appliedIndex?: () => number;
    clock?: SystemClock;
    /** The response to linearizable reads. */
    newest?: () => AskOutcome<StoredAnswer>;
    askCalls?: () => CallsAnswer;
  } = {},
): ServerBackend {
  const storage = {
    get: (key: string) => {
      reads.push(key);
      if (key === keys.meta)
        return encodeRow({ ...EMPTY_META, appliedIndex: appliedIndex(), ...(rows.get(key) as object) });
      return rows.has(key) ? encodeRow(rows.get(key) as StateRow) : undefined;
    },
    snapshot(this: Storage) {
      return { scan: this.scan, close() {} };
    },
    scan: ({ from, to }: ScanRange, done: (error: null, rows: readonly Row[]) => void) => {
      const found = [...rows].filter(([key]) => key >= from && key < to);
      done(
        null,
        found.map(([key, value]) => ({ key, value: encodeRow(value as StateRow) })),
      );
    },
  } as unknown as Storage;
  const state: ActorRef<StateMessage, StoredAnswer> = {
    address: 'test/state',
    send: () => {},
    ask(message, _deadlineMs, done) {
      const outcome = 'isLinearizable' in message && message.isLinearizable === true ? newest() : stored;
      const isJob = message.type === 'read-job' && outcome.type === 'answer' && outcome.answer.type === 'stored';
      done(isJob ? { type: 'answer', answer: { type: 'job', job: null, cluster: null } } : outcome);
    },
  };
  const calls: ActorRef<CallsMessage, CallsAnswer> = {
    address: 'test/calls',
    send: () => {},
    ask: (_message, _deadlineMs, done) => done({ type: 'answer', answer: askCalls() }),
  };
  const reader = new DiskReader(() => storage);
  const progress = { ...NO_PROGRESS, appliedIndex: 7, storedIndex: 7, commitIndex: 9 };
  const changes: ChangeFeed = new ChangeFeed(() => changes.onProgress({ ...progress, changes: ALL_CHANGED }));
  return serverBackend({
    cluster: 'test',
    clusterUuid: 'uuid',
    version: '0.0.0',
    clock,
    reader,
    names: new JobNames(reader),
    schedules: new Schedules(createIntlZones()),
    changes,
    calls,
    servers: () => ['heard', 'unheard'],
    heardName: (node) => (node === 'heard' ? 's2' : undefined),
    waitingServers: () => [],
    holdOf: () => undefined,
    reachable: () => undefined,
    isMember: () => isMember,
    state,
    progressNow: () => progress,
    readOutput: () => undefined,
    outputs,
    checks: () => [],
    metrics: () => Promise.resolve(''),
  });
}

/** Stored payloads beyond the quota. Tiny parts stand for large ones, since the rules only see their length. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { Job } from '../../../src/jobs/job.ts';
import { payloadParts } from '../../../src/scheduler/state/events/payload-store.ts';
import { admitPayload } from '../../../src/scheduler/state/events/stored-payloads.ts';
import { isBacklogFull } from '../../../src/scheduler/state/limits/backlog-caps.ts';
import { KNOWN_LEVEL } from '../../../src/scheduler/state/model/feature-level.ts';
import type { Intent } from '../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { cancelActiveRun } from '../../../src/scheduler/state/runs/apply-ends.ts';
import { webhookFixture } from '../../api/webhook-job.ts';
import { restoredRun, restoreStep } from '../../helpers/job-restore.ts';
import { shrinkPayloadQuota } from '../../helpers/small-payload-quota.ts';
import { allRows } from '../invariants/busy-state.ts';
import { violationsIn } from '../invariants.ts';
import { type Machine, MINUTE_MS } from '../machine.ts';
import { ReleasedMachine } from '../released-machine.ts';

const QUOTA = 40;
const name = 'deploy';

const violationsOf = (machine: Machine) => violationsIn(allRows(machine));

function backlog(context: TestContext, fields: Partial<Job> = {}) {
  shrinkPayloadQuota(context, QUOTA);
  const fixture = webhookFixture({ keepRuns: 5_000, ...fields });
  const { machine, uid } = fixture;
  let uploads = 0;
  const submit = (terms: Extract<Intent, { type: 'run-job' }>['terms'] = {}) => {
    uploads += 1;
    const storedPayload = { id: `p${uploads}`, bytes: 70_000, upload: { staged: 0, last: btoa(`part ${uploads}`) } };
    return machine.submit({ type: 'run-job', name, change: { storedPayload }, terms: { delayMs: 1, ...terms } });
  };
  const enqueue = (count: number, terms?: Parameters<typeof submit>[0]): string[] =>
    Array.from({ length: count }, () => {
      const result = submit(terms);
      return result.type === 'run' ? result.run.id : assert.fail(JSON.stringify(result));
    });
  const end = (runs: readonly string[], outcome: 'failed' | 'succeeded'): void => {
    for (const run of runs) {
      fixture.order(run);
      fixture.end(run, outcome);
    }
  };
  const hasPayload = (run: string): boolean =>
    payloadParts(machine.state, uid, machine.run(run)?.change?.storedPayload?.id ?? '').length > 0;
  const discard = (runs: readonly string[]): void => {
    for (const run of runs) machine.submit({ type: 'settle-failures', name, action: 'discard', runs: [run] });
  };
  const evictions = () => [machine.status(uid).evictedFailedPayloads, machine.status(uid).evictedOtherPayloads];
  const finishPurge = (): void => {
    while (machine.state.meta.purging?.includes(uid))
      machine.apply({ type: 'continue-purge', nowMs: machine.nowMs, uid });
    while (machine.state.has(keys.purge(uid))) machine.apply({ type: 'purge', nowMs: machine.nowMs, uid });
  };
  const setShortage = (...servers: string[]) =>
    machine.apply({ type: 'note-payload-shortage', nowMs: machine.nowMs, servers });
  return { ...fixture, submit, enqueue, end, hasPayload, discard, evictions, finishPurge, setShortage };
}

test('payloads beyond the quota wait, fail, are retried, and only after their success are evicted', (context) => {
  const { machine, enqueue, end, retry, hasPayload, evictions } = backlog(context);
  const runs = enqueue(QUOTA + 5);

  end(runs, 'failed');
  assert.deepEqual([runs.every(hasPayload), evictions(), violationsOf(machine)], [true, [0, 0], []]);
  const retries = runs.map(retry).map((outcome) => (outcome.type === 'retried' ? outcome.run : assert.fail()));
  assert.ok(retries.every(hasPayload));
  end(retries, 'succeeded');

  assert.deepEqual(
    retries.filter((run) => !hasPayload(run)),
    retries.slice(0, 5),
  );
  assert.deepEqual([evictions(), machine.state.meta.pinnedPayloadBytes, violationsOf(machine)], [[0, 5], 0, []]);
});

test('the rows that a new payload changes do not grow with the backlog', (context) => {
  const { machine, enqueue } = backlog(context);
  enqueue(500);
  machine.flush();

  enqueue(1);

  const changed = machine.state.unflushedKeys().filter((key) => key.includes('payload'));
  assert.ok(changed.length < 8 && JSON.stringify(changed.map((key) => machine.state.get(key))).length < 4_000);
});

test('the quota applies to discarded failures, and spares failures that are not kept for longest', (context) => {
  const { machine, put, enqueue, end, discard, hasPayload, evictions } = backlog(context, { keepFailuresForMs: 0 });
  const notKept = enqueue(1);
  end(notKept, 'failed');
  put({ keepRuns: 5_000 });
  const kept = enqueue(QUOTA + 1);
  end(kept, 'failed');

  discard(kept);

  assert.deepEqual(
    [...notKept, ...kept].filter((run) => !hasPayload(run)),
    kept.slice(0, 2),
  );
  assert.deepEqual([evictions(), violationsOf(machine)], [[0, 2], []]);
});

test('the eviction of a failure that is not kept is counted and reported', (context) => {
  const { machine, enqueue, end, evictions } = backlog(context, { keepFailuresForMs: 0 });
  const runs = enqueue(QUOTA + 1);
  end(runs.slice(0, -1), 'failed');
  const applied = context.mock.method(machine, 'apply');

  end(runs.slice(-1), 'failed');

  const events = applied.mock.calls
    .flatMap(({ result }) => result ?? [])
    .filter(({ type }) => type === 'payload-evicted');
  assert.deepEqual([events, evictions()], [[{ type: 'payload-evicted', job: name, run: runs[0] }], [1, 0]]);
});

test('a purge of a backlog can be undone, and the retries then release their payloads', (context) => {
  const { machine, enqueue, end, retry, hasPayload, finishPurge } = backlog(context);
  const runs = enqueue(QUOTA + 5);
  machine.submit({ type: 'purge-queue', name, only: null });
  finishPurge();

  const retries = runs.map(retry).map((outcome) => (outcome.type === 'retried' ? outcome.run : assert.fail()));

  assert.ok(retries.every(hasPayload));
  end(retries, 'succeeded');
  assert.deepEqual([machine.state.meta.pinnedPayloadBytes, violationsOf(machine)], [0, []]);
});

test('eviction spares a payload that a retry in the same log entry is about to share', (context) => {
  const { machine, uid, enqueue, end, hasPayload } = backlog(context);
  const [oldest = '', second = '', ...others] = enqueue(QUOTA + 1);
  end([oldest, second, ...others.slice(0, -1)], 'succeeded');
  const { state, nowMs: loggedMs } = machine;
  const work = { children: 0, steps: 0, dropped: 0, linedUp: 0 };
  const applying = {
    state,
    command: 'stop-run' as const,
    events: [],
    index: state.meta.appliedIndex,
    loggedMs,
    signature: {},
    work,
  };

  admitPayload(applying, machine.job(uid), machine.run(oldest)?.change);
  cancelActiveRun(applying, machine.storedRun(others.at(-1) ?? ''));

  assert.deepEqual([hasPayload(oldest), hasPayload(second)], [true, false]);
});

test('payloads stored before level 17 stay with their active runs and kept failures', (context) => {
  shrinkPayloadQuota(context, QUOTA);
  const machine = new ReleasedMachine(16);
  machine.node('n1', { knownLevel: KNOWN_LEVEL, slots: 1_000 });
  const uid = machine.put({ name, targets: 1, keepRuns: 5_000 });
  const enqueue = (length: number): string[] =>
    Array.from({ length }, () => {
      const storedPayload = { id: machine.nextRequest(), bytes: 70_000, upload: { staged: 0, last: btoa('part') } };
      const result = machine.submit({ type: 'run-job', name, change: { storedPayload } });
      return result.type === 'run' ? result.run.id : assert.fail(JSON.stringify(result));
    });
  const end = (runs: readonly string[], outcome: 'failed' | 'succeeded'): void => {
    for (const run of runs) machine.finish(`${run}-0-1`, outcome);
  };
  const hasPayload = (run: string): boolean =>
    payloadParts(machine.state, uid, machine.run(run)?.change?.storedPayload?.id ?? '').length > 0;
  const old = enqueue(QUOTA);
  end(old.slice(0, 10), 'failed');
  assert.equal(machine.state.get(keys.payloads(uid))?.payloads.length, QUOTA);

  machine.upgrade();
  end(enqueue(QUOTA + 20), 'succeeded');
  end(old.slice(10, 20), 'failed');

  const { evictedFailedPayloads, evictedOtherPayloads } = machine.status(uid);
  assert.deepEqual([evictedFailedPayloads, evictedOtherPayloads], [0, 20]);
  assert.deepEqual([old.every(hasPayload), violationsOf(machine)], [true, []]);
  end(old.slice(20), 'succeeded');
  assert.deepEqual([old.slice(0, 20).every(hasPayload), violationsOf(machine)], [true, []]);
});

const REMOVALS: Readonly<Record<string, readonly Intent[]>> = {
  'deleting the job': [{ type: 'delete-job', name }],
  'a purge of the payloads, and deleting the ended runs': [
    { type: 'purge-queue', name, only: null, evictsPayloads: true },
    { type: 'forget-runs', name },
  ],
};

for (const [removal, intents] of Object.entries(REMOVALS))
  test(`${removal} leaves no payload of a backlog, and reads none`, (context) => {
    const { machine, enqueue, end, finishPurge, payloadRows } = backlog(context);
    const runs = enqueue(150);
    end(runs.slice(0, 50), 'failed');
    end(runs.slice(50, 70), 'succeeded');
    machine.flush();
    const reads = context.mock.method(machine.state.storage, 'get');

    for (const intent of intents) {
      machine.submit(intent);
      finishPurge();
    }

    assert.deepEqual(
      reads.mock.calls.filter(({ arguments: [key] }) => key.startsWith('payload/')),
      [],
    );
    assert.deepEqual([payloadRows(), machine.state.meta.pinnedPayloadBytes, violationsOf(machine)], [[], 0, []]);
  });

test("a follow-up's payload is deleted with its job", (context) => {
  const { machine, finishPurge, payloadRows } = backlog(context);
  machine.put({ name: 'first', targets: 1 });
  const change = { storedPayload: { id: 'p', bytes: 70_000, upload: { staged: 0, last: 'AAAA' } } };
  machine.submit({
    type: 'run-jobs',
    name: 'first',
    runs: [{ terms: { delayMs: 1 } }],
    isLast: true,
    followUp: { name, change, invalidRuns: 0 },
  });
  assert.equal(machine.state.meta.pinnedPayloadBytes, 4);

  machine.submit({ type: 'delete-job', name });
  finishPurge();

  assert.deepEqual([payloadRows(), violationsOf(machine)], [[], []]);
});

test('without disk space, a job may fill the quota; further payloads are refused until any remedy is applied', (context) => {
  const { machine, uid, submit, enqueue, end, discard, retry, setShortage, finishPurge, payloadRows } =
    backlog(context);
  setShortage('s1', 's2');
  const [first = '', second = '', third = ''] = enqueue(QUOTA);
  end([second, third], 'failed');
  const before = payloadRows();

  const refused = submit();

  assert.ok(refused.type === 'refused' && refused.code === 'overloaded');
  assert.match(refused.message, /disk space of s1, s2 is reserved .* Add disk space or workers, or retry or discard/);
  assert.deepEqual(payloadRows(), before);
  assert.ok(machine.status(uid).refusals !== null && isBacklogFull(machine.state, machine.job(uid)));
  assert.equal(machine.submit({ type: 'run-job', name, change: { payload: '1' }, terms: { delayMs: 1 } }).type, 'run');
  const remedies = [
    () => end([first], 'succeeded'),
    () => discard([second]),
    () =>
      end(
        [retry(third)].map((outcome) => (outcome.type === 'retried' ? outcome.run : '')),
        'succeeded',
      ),
    () => {
      machine.submit({ type: 'purge-queue', name, only: null, evictsPayloads: true });
      finishPurge();
      enqueue(QUOTA - 1);
    },
    () => setShortage(),
  ];
  for (const remedy of remedies) {
    assert.equal(submit().type, 'refused');
    remedy();
    assert.equal(submit().type, 'run');
  }
});

test('a purge with its payloads also deletes those of earlier purges, but not those of failures', (context) => {
  const { machine, uid, submit, enqueue, end, hasPayload, finishPurge, setShortage } = backlog(context);
  const [failure = '', ...purged] = enqueue(200);
  end([failure], 'failed');
  setShortage('s1');
  const purge = (fields: Partial<Extract<Intent, { type: 'purge-queue' }>>) => {
    machine.submit({ type: 'purge-queue', name, only: null, ...fields });
    finishPurge();
  };
  purge({});
  purge({ only: 'delayed', evictsPayloads: true });
  const refused = submit();
  assert.match(refused.type === 'refused' ? refused.message : '', /queue purge deploy --delete-payloads/);

  purge({ evictsPayloads: true });

  assert.deepEqual([purged.filter(hasPayload), hasPayload(failure), violationsOf(machine)], [[], true, []]);
  assert.deepEqual([machine.status(uid).purge?.earlierPayloads, submit().type], [199, 'run']);
});

test('a restore needs no disk space for the payloads that purged runs still have', (context) => {
  const { machine, uid, enqueue, finishPurge, setShortage, payloadRows } = backlog(context);
  const purged = enqueue(QUOTA).map((id) => machine.run(id) ?? assert.fail());
  setShortage('s1');
  machine.submit({ type: 'purge-queue', name, only: null });
  finishPurge();
  const restore = (position: number, { id: original, change = {} }: (typeof purged)[number]) => {
    const runs = [restoredRun({ original, change, reusesPayload: true })];
    return machine.submit({ type: 'restore-runs', name, ...restoreStep(uid, { position, runs }) });
  };
  const before = payloadRows().length;

  const results = purged.map((run, position) => restore(position, run).type);
  const gone = restore(QUOTA, { ...(purged[0] ?? assert.fail()), change: { storedPayload: { id: 'gone', bytes: 1 } } });

  assert.deepEqual([new Set(results), payloadRows().length, violationsOf(machine)], [new Set(['job']), before, []]);
  assert.deepEqual([gone.type === 'refused' && gone.code, machine.status(uid).openRuns], ['not-found', QUOTA]);
});

test('uploads in progress have a quota of their own, which abandoned ones give up', (context) => {
  const { machine, enqueue } = backlog(context);
  const stage = (id: string) => machine.submit({ type: 'stage-payload', name, id, index: 0, data: 'AAAA' });
  enqueue(5);
  for (let id = 0; id < QUOTA; id += 1) assert.equal(stage(`u${id}`).type, 'noted');

  const refused = stage('late');
  machine.nowMs += 5 * MINUTE_MS;

  assert.match(JSON.stringify(refused), /uploads in progress are limited to/);
  assert.equal(stage('late').type, 'noted');
});

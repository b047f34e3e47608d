/**
 * Delayed runs, deduplication keys, concurrency keys and batches. `terms` holds a request's enqueue options, and
 * `change` its overrides, such as the payload.
 */
import assert from 'node:assert/strict';
import { type Random, randomInteger, seededRandom } from '../../../../src/base/random.ts';
import { type EnqueueOptions, ON_SAME_KEY } from '../../../../src/jobs/runs/enqueue-options.ts';
import type { ManyRuns, Result } from '../../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { pick, SEED } from '../../../helpers/seed.ts';
import { casesBySize } from '../../../helpers/size.ts';
import { test } from '../../../helpers/slow.ts';
import { checkState, rowsOf } from '../../invariants.ts';
import { Machine, MINUTE_MS, makeJob, SECOND_MS } from '../../machine.ts';

const DAY_MS = 86_400_000;

function setup() {
  const machine = new Machine();
  const uid = machine.put({ timezone: 'Asia/Tokyo' });
  const node = machine.node('n1', { slots: 3 });
  return { machine, uid, node };
}

function run(
  machine: Machine,
  terms: EnqueueOptions,
  payload = '',
  requestId?: string,
): Extract<Result, { type: 'run' }> {
  const change = { payload: JSON.stringify(payload), acceptedFor: 'shell' };
  const result = machine.submit({ type: 'run-job', name: 'job', change, terms }, requestId);
  assert.ok(result.type === 'run', JSON.stringify(result));
  return result;
}

function endDelays(machine: Machine): void {
  machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: machine.dueTimerIds() });
}

test('a delayed run joins the queue only when it is due', () => {
  const { machine, uid } = setup();
  const { id } = run(machine, { delayMs: 40 * DAY_MS }).run;
  const waitsBefore = machine.state.meta.waits;
  machine.nowMs += 40 * DAY_MS - 1;
  machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: [id] });
  const early = machine.run(id)?.state;
  machine.nowMs += 1;

  endDelays(machine);

  assert.deepEqual([waitsBefore, early], [0, 'delayed']);
  assert.equal(machine.run(id)?.state, 'pending');
  assert.equal(machine.openRuns(uid).length, 1);
  checkState(machine);
});

test("delayed runs are released for every job of a bulk save, whatever the job's position in the request", () => {
  const { machine } = setup();
  const jobs = Array.from({ length: 40 }, (_, index) => ({ job: makeJob({ name: `j${index}` }), runOnCreate: false }));
  machine.submit({ type: 'put-jobs', jobs });
  const runs = jobs.map(({ job: { name } }) => {
    const result = machine.submit({ type: 'run-job', name, terms: { delayMs: SECOND_MS } });
    return result.type === 'run' ? result.run.id : '';
  });
  machine.nowMs += SECOND_MS;

  endDelays(machine);

  assert.deepEqual(new Set(runs.map((id) => machine.run(id)?.state)), new Set(['pending']));
  checkState(machine);
});

test('a request ID maps to its delayed run until ten minutes after the run ends', () => {
  const { machine, node } = setup();
  const options = { delayMs: DAY_MS };
  const { id } = run(machine, options, 'a', 'mine').run;
  // Any log entry expires old responses.
  for (let hour = 0; hour < 23; hour += 1) {
    machine.nowMs += 60 * MINUTE_MS;
    machine.apply({ type: 'note-shortage', nowMs: machine.nowMs, shortage: null });
  }
  const during = run(machine, options, 'a', 'mine');
  machine.nowMs += 60 * MINUTE_MS;
  endDelays(machine);
  machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run: id, ordinal: null, targets: [node] }] });
  machine.finish(`${id}-0-1`, 'succeeded');
  machine.nowMs += 9 * MINUTE_MS;
  const after = run(machine, options, 'a', 'mine');
  machine.nowMs += 2 * MINUTE_MS;
  machine.apply({ type: 'note-shortage', nowMs: machine.nowMs, shortage: null });

  const late = run(machine, options, 'a', 'mine');

  assert.deepEqual([during.run.id, after.run.id], [id, id]);
  assert.notEqual(late.run.id, id);
  checkState(machine);
});

test('responses to requests deduplicated into a delayed run expire after the usual ten minutes', () => {
  const { machine } = setup();
  const options = { delayMs: 30 * DAY_MS, key: 'k' };
  for (let calls = 0; calls < 20; calls += 1) run(machine, options);
  machine.nowMs += 11 * MINUTE_MS;

  machine.apply({ type: 'note-shortage', nowMs: machine.nowMs, shortage: null });

  const remaining = [...machine.rows().values()].filter(({ type }) => type === 'request');
  assert.deepEqual([remaining.length, machine.state.meta.requests], [1, 0]);
  checkState(machine);
});

test('a request with the deduplication key of an active run keeps, updates, postpones or replaces that run, per `on_same_key`', () => {
  const { machine } = setup();
  const options = { delayMs: 10 * SECOND_MS, key: 'customer-7' };
  const first = run(machine, options, 'a');
  const payloadOf = (id: string) => JSON.parse(machine.run(id)?.change?.payload ?? 'null');
  machine.nowMs += 4 * SECOND_MS;

  const kept = run(machine, options, 'b');
  const payloads = [payloadOf(first.run.id)];
  const updated = run(machine, { ...options, onSameKey: 'update' }, 'c');
  payloads.push(payloadOf(first.run.id));
  const startsMs = machine.run(first.run.id)?.beginsMs ?? 0;
  const postponed = run(machine, { ...options, onSameKey: 'postpone' }, 'd');
  const laterMs = machine.run(first.run.id)?.beginsMs ?? 0;
  const replaced = run(machine, { ...options, onSameKey: 'replace' }, 'e');

  const ids = [kept, updated, postponed].map((result) => [result.run.id, result.isRepeated]);
  assert.deepEqual(ids, Array(3).fill([first.run.id, true]));
  assert.deepEqual(payloads, ['a', 'c']);
  assert.equal(laterMs - startsMs, 4 * SECOND_MS);
  assert.notEqual(replaced.run.id, first.run.id);
  assert.deepEqual([machine.run(first.run.id)?.state, payloadOf(replaced.run.id)], ['cancelled', 'e']);
  checkState(machine);
});

test('a deduplication key is free once its run has ended, and `on_same_key: update` never changes a started run', () => {
  const { machine } = setup();
  const started = run(machine, { key: 'k' }, 'a').run.id;

  const next = run(machine, { key: 'k', onSameKey: 'update', delayMs: SECOND_MS }, 'b').run.id;
  machine.finish(`${started}-0-1`, 'succeeded');
  const duplicate = run(machine, { key: 'k' }, 'c').run.id;
  machine.submit({ type: 'stop-run', run: next });
  const last = run(machine, { key: 'k' }, 'd').run.id;

  assert.notEqual(next, started);
  assert.equal(duplicate, next);
  assert.notEqual(last, next);
  assert.equal(JSON.parse(machine.run(started)?.change?.payload ?? 'null'), 'a');
  checkState(machine);
});

test('key_for keeps deduplicating after the run has ended, even once retention has removed it', () => {
  const { machine, uid } = setup();
  machine.put({ timezone: 'Asia/Tokyo', keepRuns: 1 });
  const options = { key: 'k', keyForMs: 60 * MINUTE_MS };
  const { id } = run(machine, options).run;
  machine.finish(`${id}-0-1`, 'succeeded');
  for (let runs = 0; runs < 3; runs += 1) machine.finish(`${run(machine, {}).run.id}-0-1`, 'succeeded');
  machine.nowMs += 59 * MINUTE_MS;
  endDelays(machine);
  const during = run(machine, options).run;
  machine.nowMs += 2 * MINUTE_MS;
  endDelays(machine);

  const after = run(machine, options).run;

  assert.equal(machine.run(id), undefined);
  assert.deepEqual([during.id, during.state], [id, 'succeeded']);
  assert.notEqual(after.id, id);
  machine.submit({ type: 'delete-job', name: 'job' });
  assert.deepEqual(rowsOf(machine, uid), []);
});

test('a deduplication key is free when key_for has passed, even before its timer fires', () => {
  const { machine } = setup();
  const options = { key: 'k', keyForMs: MINUTE_MS };
  const { id } = run(machine, options).run;
  machine.finish(`${id}-0-1`, 'succeeded');
  machine.nowMs += MINUTE_MS - 1;
  const during = run(machine, options).run.id;
  machine.nowMs += 1;

  const after = run(machine, options).run.id;

  assert.equal(during, id);
  assert.notEqual(after, id);
  assert.deepEqual([machine.dueTimerIds(), machine.state.meta.later], [[], 1], "only the key's new timer remains");
  checkState(machine);
});

test('a rejected request does not stop the run that it would have replaced', () => {
  const { machine } = setup();
  const terms = { key: 'k', onSameKey: 'replace' } as const;
  const { id } = run(machine, terms).run;
  machine.submit({ type: 'set-settings', settings: { pendingRunsMax: 0 } });

  const result = machine.submit({ type: 'run-jobs', name: 'job', runs: [{ terms }], isLast: true });

  assert.deepEqual(result.type === 'runs' && result.runs[0]?.type, 'refused');
  assert.equal(machine.run(id)?.isStopped, undefined);
});

test('delayed runs that fell due before a restore are missed, because they may already have run', () => {
  const { machine } = setup();
  const { id: early } = run(machine, { delayMs: SECOND_MS }).run;
  const { id: late } = run(machine, { delayMs: MINUTE_MS }).run;
  machine.nowMs += 2 * SECOND_MS;
  machine.state.meta = { ...machine.state.meta, restored: { backup: 'b', untilMs: machine.nowMs } };
  machine.nowMs += MINUTE_MS;

  endDelays(machine);

  assert.deepEqual([machine.run(early)?.state, machine.run(early)?.reason], ['missed', 'restored']);
  assert.equal(machine.run(late)?.state, 'pending');
});

test('among runs queued on a concurrency key, those due before a restore are missed and those due after it start', () => {
  const { machine } = setup();
  const { id: running } = run(machine, { concurrencyKey: 'a' }).run;
  const { id: early } = run(machine, { concurrencyKey: 'a', delayMs: SECOND_MS }).run;
  const { id: late } = run(machine, { concurrencyKey: 'a', delayMs: MINUTE_MS }).run;
  machine.nowMs += 2 * SECOND_MS;
  endDelays(machine);
  machine.state.meta = { ...machine.state.meta, restored: { backup: 'b', untilMs: machine.nowMs } };
  machine.nowMs += MINUTE_MS;
  endDelays(machine);

  machine.finish(`${running}-0-1`, 'succeeded');
  endDelays(machine);
  endDelays(machine);

  assert.deepEqual([machine.run(early)?.state, machine.run(early)?.reason], ['missed', 'restored']);
  assert.equal(machine.run(late)?.state, 'pending');
  checkState(machine);
});

test('runs with the same concurrency key execute in order, in parallel with other keys', () => {
  const { machine } = setup();
  const created = ['a', 'a', 'b', 'a', 'a'].map((key) => run(machine, { concurrencyKey: key }).run.id);
  const states = () => created.map((id) => machine.run(id)?.state);
  const before = states();
  machine.submit({ type: 'stop-run', run: created[1] as string });

  machine.finish(`${created[0]}-0-1`, 'failed');

  assert.deepEqual(before, ['running', 'delayed', 'running', 'delayed', 'delayed']);
  assert.deepEqual(states(), ['failed', 'cancelled', 'running', 'pending', 'delayed']);
  checkState(machine);
});

test('a delayed run joins the queue of its concurrency key when it is due', () => {
  const { machine, node } = setup();
  const late = run(machine, { concurrencyKey: 'a', delayMs: MINUTE_MS }).run.id;
  const first = run(machine, { concurrencyKey: 'a' }).run.id;
  machine.nowMs += MINUTE_MS;
  endDelays(machine);
  const during = machine.run(late)?.state;
  const next = run(machine, { concurrencyKey: 'a' }).run.id;

  machine.finish(`${first}-0-1`, 'succeeded');
  machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run: late, ordinal: null, targets: [node] }] });

  assert.deepEqual([during, machine.run(late)?.state, machine.run(next)?.state], ['delayed', 'running', 'delayed']);
  checkState(machine);
});

test('`queue-all` queues every manual run, but only one scheduled run', () => {
  const { machine, uid } = setup();
  machine.put({ schedule: '0 * * * * *', concurrency: 'queue-all' });
  const manual = [run(machine, {}), run(machine, {})].map((result) => result.run.id);
  for (let minute = 0; minute < 3; minute += 1) {
    machine.nowMs += MINUTE_MS;
    machine.fire(uid);
  }
  const last = run(machine, {}).run.id;
  machine.finish(`${manual[0]}-0-1`, 'succeeded');
  machine.submit({ type: 'stop-run', run: manual[1] as string });

  assert.deepEqual(machine.fireHistory(uid), ['open 1 12:01:00', 'skipped:overlap 2 12:02:00-12:03:00']);
  assert.deepEqual(
    machine.openRuns(uid).map(({ cause, state }) => [cause, state]),
    [['s', 'pending']],
  );
  assert.equal(machine.run(last)?.state, 'delayed');
  checkState(machine);
});

test('a batch ends when its last run ends, and resending a part of the batch adds no runs', () => {
  const { machine } = setup();
  const submit = (request: string, intent: Partial<ManyRuns>) => {
    const runs = [{ terms: { key: 'a' } }, { terms: { concurrencyKey: 'b' } }, { terms: { key: 'a' } }];
    const result = machine.submit({ type: 'run-jobs', name: 'job', runs, isLast: false, ...intent }, request);
    assert.ok(result.type === 'runs');
    return result;
  };
  const { batch, runs } = submit('one', {});
  const repeated = submit('one', {});
  submit('two', { batch, isLast: true, runs: [{ terms: { concurrencyKey: 'b' } }] });
  const rowOf = () => machine.state.get(keys.batch(batch));
  const before = rowOf();
  checkState(machine);

  for (let round = 0; round < 3; round += 1)
    for (const { id } of machine.openRuns(machine.uid('job') as string)) machine.submit({ type: 'stop-run', run: id });
  machine.nowMs += 8 * DAY_MS;
  const ended = rowOf();
  endDelays(machine);

  const ids = runs.map((outcome) => outcome.type === 'run' && outcome.run.id);
  assert.equal(ids[2], ids[0]);
  assert.deepEqual([repeated.batch, repeated.runs.length], [batch, 3]);
  assert.deepEqual([before?.runs, before?.endedMs, ended?.cancelled], [3, null, 3]);
  assert.equal(rowOf(), undefined);
  checkState(machine);
});

test('a batch counts runs replaced by later runs of the same request', () => {
  const { machine } = setup();
  const terms = { key: 'a', onSameKey: 'replace', delayMs: DAY_MS } as const;

  const result = machine.submit({ type: 'run-jobs', name: 'job', runs: [{ terms }, { terms }], isLast: true });
  assert.ok(result.type === 'runs');
  checkState(machine);
  machine.submit({ type: 'delete-job', name: 'job' });

  const row = machine.state.get(keys.batch(result.batch));
  assert.deepEqual([row?.runs, row?.cancelled, row?.endedMs], [2, 2, machine.nowMs]);
});

test('a batch whose last part never arrives ends after an hour, and expires a week later', () => {
  const { machine } = setup();
  const result = machine.submit({ type: 'run-jobs', name: 'job', runs: [{}], isLast: false });
  assert.ok(result.type === 'runs');
  const rowOf = () => machine.state.get(keys.batch(result.batch));
  machine.submit({ type: 'delete-job', name: 'job' });
  const before = rowOf()?.endedMs;

  machine.nowMs += 60 * MINUTE_MS;
  endDelays(machine);
  const after = rowOf()?.endedMs;
  machine.nowMs += 7 * DAY_MS;
  endDelays(machine);

  assert.deepEqual([before, after === null, rowOf()], [null, false, undefined]);
  checkState(machine);
});

test('a batch is kept while it has active runs and for a week after, even if its timer fires early', () => {
  const { machine } = setup();
  const result = machine.submit({ type: 'run-jobs', name: 'job', runs: [{}], isLast: false });
  assert.ok(result.type === 'runs' && result.runs[0]?.type === 'run');
  const hasAllPartsAfter = (elapsedMs: number) => {
    machine.nowMs += elapsedMs;
    machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: [result.batch] });
    checkState(machine);
    return machine.state.get(keys.batch(result.batch))?.isWhole ?? 'gone';
  };

  const whileActive = [60 * MINUTE_MS - 1, 1, 8 * DAY_MS].map(hasAllPartsAfter);
  machine.submit({ type: 'stop-run', run: result.runs[0].run.id });
  const ended = [7 * DAY_MS - 1, 1, 1].map(hasAllPartsAfter);

  assert.deepEqual(whileActive, [false, true, true]);
  assert.deepEqual(ended, [true, 'gone', 'gone']);
});

test('deleting a job purges its delayed runs over several log entries', { slow: true }, () => {
  const { machine, uid } = setup();
  for (let count = 0; count < 500; count += 1) run(machine, { delayMs: DAY_MS + count, key: `k${count}` });
  machine.nowMs += 11 * MINUTE_MS;
  machine.apply({ type: 'note-shortage', nowMs: machine.nowMs, shortage: null });

  machine.submit({ type: 'delete-job', name: 'job' });
  let purges = 0;
  for (; machine.events.some(({ type }) => type === 'purge-left'); purges += 1)
    machine.apply({ type: 'purge', nowMs: machine.nowMs, uid });

  assert.ok(purges > 5);
  assert.deepEqual(rowsOf(machine, uid), []);
  assert.equal(machine.state.meta.later, 0);
  checkState(machine);
});

function randomOptions(random: Random): EnqueueOptions {
  return {
    ...(random() < 0.7 ? { delayMs: randomInteger(random, 0, 10 * MINUTE_MS) } : {}),
    ...(random() < 0.7 ? { key: pick(random, ['a', 'b']) } : {}),
    ...(random() < 0.4 ? { concurrencyKey: pick(random, ['a', 'b']) } : {}),
    ...(random() < 0.3 ? { keyForMs: randomInteger(random, 1, 10 * MINUTE_MS) } : {}),
    ...(random() < 0.7 ? { onSameKey: pick(random, ON_SAME_KEY) } : {}),
  };
}

function randomOperation(machine: Machine, random: Random): void {
  machine.nowMs += pick(random, [0, 1, SECOND_MS, 30 * SECOND_MS, 5 * MINUTE_MS]);
  const uid = machine.uid('job') ?? machine.put();
  const activeRuns = machine.openRuns(uid);
  switch (randomInteger(random, 0, 9)) {
    case 0:
    case 1:
      return endDelays(machine);
    case 2: {
      const runs = [...machine.rows().values()].flatMap((row) => (row.type === 'run' ? [row.id] : []));
      if (runs.length > 0) machine.submit({ type: 'stop-run', run: pick(random, runs) });
      return;
    }
    case 3:
      if (random() < 0.1) machine.submit({ type: 'delete-job', name: 'job' });
      else if (random() < 0.3)
        machine.put({
          concurrency: pick(random, ['allow', 'forbid', 'queue', 'replace', 'queue-all']),
          natsSubjects: pick(random, [null, ['orders']]),
          gatherMs: pick(random, [null, MINUTE_MS]),
          keyConcurrency: pick(random, [1, 2]),
          keyRate: pick(random, [null, { count: 1, perMs: MINUTE_MS }]),
        });
      return;
    case 4: {
      const runningRuns = activeRuns.filter(({ state }) => state === 'running');
      if (runningRuns.length > 0)
        machine.finish(`${pick(random, runningRuns).id}-0-1`, pick(random, ['succeeded', 'failed']));
      return;
    }
    case 5:
      return void machine.submit({ type: 'run-job', name: 'job', isEvent: true });
    case 6: {
      const runs = Array.from({ length: 3 }, () => ({ terms: randomOptions(random) }));
      return void machine.submit({ type: 'run-jobs', name: 'job', runs, isLast: random() < 0.8 });
    }
    default:
      run(machine, randomOptions(random));
  }
}

test('the rows and counters of delayed runs and keys stay consistent under random operations', { slow: true }, () => {
  for (let round = 0; round < casesBySize(20); round += 1) {
    const random = seededRandom(SEED + round);
    const { machine } = setup();
    for (let at = 0; at < 100; at += 1) {
      randomOperation(machine, random);
      checkState(machine);
    }
    assert.equal(machine.timers().length, machine.state.meta.later ?? 0);
  }
});

test("a run defaults to its job's delay, key and priority, which the request can override", () => {
  const { machine } = setup();
  machine.put({ delayMs: 10 * MINUTE_MS, key: 'customer', priority: 3 });

  const first = run(machine, {}).run;
  const second = run(machine, { onSameKey: 'update' });
  const other = run(machine, { delayMs: 0, key: 'other', priority: 0 }).run;
  const timed = run(machine, { atMs: machine.nowMs + SECOND_MS, key: 'timed' }).run;

  const optionsOf = (id: string) => {
    const { state, beginsMs, key, priority } = machine.run(id) ?? {};
    return [state, beginsMs, key, priority];
  };
  assert.deepEqual(optionsOf(first.id), ['delayed', machine.nowMs + 10 * MINUTE_MS, 'customer', 3]);
  assert.deepEqual([second.run.id, second.isRepeated], [first.id, true]);
  assert.deepEqual(optionsOf(other.id), ['running', undefined, 'other', 0]);
  assert.deepEqual(optionsOf(timed.id), ['delayed', machine.nowMs + SECOND_MS, 'timed', 3]);
  checkState(machine);
});

test("a run started by `runoncreate` gets its job's delay, key and priority", () => {
  const { machine, uid } = setup();
  const delayed = { delayMs: 10 * MINUTE_MS, key: 'customer', priority: 3 };
  for (const changes of [delayed, { ...delayed, retries: 1 }]) machine.put(changes, true);
  const runs = [...machine.rows().values()].flatMap((row) => (row.type === 'run' ? [row] : []));
  machine.nowMs += 10 * MINUTE_MS;
  endDelays(machine);

  const [run, ...others] = runs;
  assert.deepEqual([run?.phase, run?.key, run?.priority, others], ['delayed', 'customer', 3, []]);
  assert.equal(machine.run(run?.id ?? '')?.state, 'pending');
  assert.equal(machine.openRuns(uid).length, 1);
  checkState(machine);
});

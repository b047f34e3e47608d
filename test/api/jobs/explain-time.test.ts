/** `GET /v1/jobs/:job/why` explains what happened at a scheduled time. A run's `lack` records why no node could take it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readScheduledTime } from '../../../src/api/fires/scheduled-time.ts';
import { runsOfJob } from '../../../src/api/runs/job-runs.ts';
import { readBlocker } from '../../../src/api/runs/run-blocker.ts';
import { stepsOf } from '../../../src/api/runs/run-steps.ts';
import { attemptIdOf, partsOfRun } from '../../../src/jobs/ids.ts';
import type { Job } from '../../../src/jobs/job.ts';
import type { FinishedRun } from '../../../src/scheduler/state/model/intent.ts';
import { finishedRun, jobView, runView } from '../../../src/scheduler/state/model/reader.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { NodeRow } from '../../../src/scheduler/state/model/rows.ts';
import type { RunView } from '../../../src/scheduler/state/model/views.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { Machine, MINUTE_MS, NOON_MS, SECOND_MS } from '../../scheduler/machine.ts';
import { NOW_MS, runView as storedRun, jobView as storedView } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';
import { diskOf } from '../machine-disk.ts';

/** A job that is due hourly from noon, queried at the state machine's `nowMs`. */
async function setupHourlyJob(changes: Partial<Job>, arrange: (machine: Machine, uid: string) => void) {
  const machine = new Machine();
  const uid = machine.put({ name: 'a', schedule: '0 * * * *', timezone: 'Europe/Berlin', targets: 1, ...changes });
  arrange(machine, uid);
  const { call, backend } = setup({ clock: new VirtualClock(machine.nowMs) });
  const reader = diskOf(machine);
  // Use the state machine's calendars.
  Object.assign(backend, { schedules: machine.schedules });
  backend.runs.blocker = (run) =>
    readBlocker(machine.state, run, { schedules: machine.schedules, nodes: null, nowMs: machine.nowMs });
  backend.jobs.get = async () => ({ job: jobView(machine.state, machine.job(uid)), index: 1 });
  backend.fires.at = async (_name, atMs) => {
    return { ...(await readScheduledTime(reader, machine.schedules, machine.job(uid), atMs)), index: 1 };
  };
  backend.runs.ofJob = async () => {
    const items: RunView[] = [];
    for await (const run of runsOfJob(reader, uid)) items.push(runView(run));
    return { items, total: items.length, index: 1 };
  };
  backend.runs.get = async (run) => {
    const [, key] = partsOfRun(run);
    const row = reader.get(keys.run(uid, key));
    return row && { ...finishedRun(reader, uid, row), nextTryMs: null, index: 1 };
  };
  return async (time = '') => {
    const { json } = await call('GET', `/v1/jobs/a/why${time === '' ? '' : `?time=${time}`}`);
    const steps = (at(json, 'steps') ?? []) as { at: string; text: string }[];
    const invalidField = at(json, 'errors.0.field');
    return {
      invalidField,
      answer: at(json, 'answer'),
      outcome: at(json, 'outcome'),
      steps: steps.map(({ text }) => text),
    };
  };
}

test('a scheduled time that ran is explained step by step, from firing to finish', async () => {
  const explain = await setupHourlyJob({}, (machine, uid) => {
    const node = machine.node('n1');
    machine.nowMs = NOON_MS + 60 * MINUTE_MS + 20;
    machine.fire(uid, [node]);
    const run = machine.openRuns(uid)[0]?.id as string;
    machine.nowMs += 4 * SECOND_MS;
    const startedAtMs = machine.nowMs - 3_990;
    machine.finish(attemptIdOf(run, 0, 1), 'failed', { startedAtMs, finishedAtMs: machine.nowMs, exitCode: 3 });
  });

  const explanation = await explain();

  assert.equal(explanation.answer, 'it ran: failed');
  assert.deepEqual(explanation.steps, [
    'fired, 20ms after its scheduled time',
    'attempt 1 was sent to n1',
    'it started on n1',
    'it ended on n1 after 3.99s: failed (exit code 3)',
    'the run has ended: failed',
  ]);
  // Both are the same hour: 13:00 in UTC is 14:00 in Berlin.
  assert.deepEqual(await explain('2026-01-01T13:00:00Z'), explanation);
  assert.deepEqual(await explain('14:00'), explanation);
});

test('the explanation of a run\'s wait gives the recorded reason, and defaults to "for its turn"', () => {
  const lack = { matching: 2, full: 2, drained: 0 };
  const cases: readonly (readonly [changes: Partial<RunView>, step: string])[] = [
    [{ state: 'cancelled', reason: 'overlap' }, 'waited 3s for other runs of the job to finish'],
    [{ state: 'cancelled', lack }, 'waited 3s for a node with a free slot'],
    [{ state: 'pending', finishedMs: null }, 'waits for a node with a free slot'],
    [{ state: 'missed' }, 'waited 3s for a node with a free slot'],
    [{ state: 'cancelled' }, 'waited 3s for its turn'],
  ];

  const steps = cases.map(([changes]) => {
    const run = storedRun('r', { finishedMs: NOW_MS + 3 * SECOND_MS, ...changes });
    return stepsOf({ run, executions: [] } as unknown as FinishedRun, { lack: undefined, tags: null, nodes: null })[1]
      ?.text;
  });

  assert.deepEqual(
    steps,
    cases.map(([, step]) => step),
  );
});

test('a scheduled time with milliseconds can be looked up without the milliseconds', async () => {
  const explain = await setupHourlyJob({ schedule: '@at 2026-01-01T12:30:00.500Z' }, (machine, uid) => {
    machine.nowMs = NOON_MS + 31 * MINUTE_MS;
    machine.fire(uid, [machine.node('n1')]);
    machine.finish(attemptIdOf(machine.openRuns(uid)[0]?.id as string, 0, 1), 'succeeded');
  });

  for (const time of ['2026-01-01T12:30:00.500Z', '2026-01-01T12:30:00Z', '2026-01-01T13:30', '13:30', ''])
    assert.equal((await explain(time)).answer, 'it ran: succeeded', time);
  assert.match((await explain('2026-01-01T12:30:01Z')).answer as string, /^it was not due then/);
});

test('the explanation of a missed scheduled time mentions that it was backfilled', async () => {
  const explain = await setupHourlyJob({ catchUp: 'none' }, (machine, uid) => {
    machine.nowMs = NOON_MS + 90 * MINUTE_MS;
    machine.fire(uid);
    const node = machine.node('n1');
    const submitted = machine.submit({ type: 'run-job', name: 'a', scheduledAtMs: NOON_MS + 60 * MINUTE_MS });
    const run = submitted.type === 'run' ? submitted.run.id : '';
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: null, targets: [node] }] });
    machine.finish(attemptIdOf(run, 0, 1), 'succeeded');
  });

  assert.match((await explain('14:00')).answer as string, /^it did not run: .*; it has since been backfilled$/);
});

test('only the explanation of the latest time mentions that the job is now disabled', async () => {
  const explain = await setupHourlyJob({}, (machine, uid) => {
    machine.nowMs = NOON_MS + 60 * MINUTE_MS + 20;
    machine.fire(uid, [machine.node('n1')]);
    const run = machine.openRuns(uid)[0]?.id as string;
    machine.finish(attemptIdOf(run, 0, 1), 'succeeded');
    machine.submit({ type: 'toggle-job', name: 'a' });
  });

  assert.equal((await explain()).answer, 'it ran: succeeded; the job is disabled now');
  assert.equal((await explain('2026-01-01T13:00:00Z')).answer, 'it ran: succeeded');
});

test('the explanation of a scheduled time that was missed for lack of nodes includes the node counts', async () => {
  const explain = await setupHourlyJob({ tags: { role: 'db' }, startWithinMs: 10 * MINUTE_MS }, (machine, uid) => {
    machine.node('n1', { tags: { role: 'db' }, slots: 1 });
    machine.node('n2', { tags: { role: 'db' } });
    machine.node('n3', { tags: { role: 'web' } });
    machine.node('n4', { tags: { role: 'db' }, executors: ['http'] });
    machine.roster.opened('n1', 'another');
    machine.roster.register({ ...(machine.roster.row('n2') as NodeRow), isDrained: true });
    machine.nowMs = NOON_MS + 60 * MINUTE_MS;
    machine.fire(uid);
    const run = machine.openRuns(uid)[0]?.id as string;
    machine.nowMs += 20 * MINUTE_MS;
    const lack = machine.roster.lackFor(machine.job(uid).job);
    machine.apply({ type: 'expire', nowMs: machine.nowMs, waits: [{ run, ordinal: null, lack }] });
  });

  const { answer } = await explain();

  const expected = 'it did not run: no node had a free slot for it in time (start_within)';
  assert.equal(answer, `${expected}: 3 nodes matched, 1 full, 1 drained and 1 without its executor`);
});

test('the explanation of a run that a restore interrupted does not claim that it did not run', async () => {
  const explain = await setupHourlyJob({ startWithinMs: 10 * MINUTE_MS }, (machine, uid) => {
    machine.nowMs = NOON_MS + 60 * MINUTE_MS;
    machine.fire(uid);
    const run = machine.openRuns(uid)[0]?.id as string;
    const restored = { backup: 'b', untilMs: machine.nowMs + SECOND_MS, keepsWaiting: true } as const;
    machine.state.meta = { ...machine.state.meta, restored };
    machine.nowMs += 20 * MINUTE_MS;
    machine.apply({ type: 'expire', nowMs: machine.nowMs, waits: [{ run, ordinal: null }] });
  });

  const { answer } = await explain();

  assert.equal(answer, 'a restore or recovery left its outcome unknown, so it may have run');
});

test('the explanation of a time at which the job was not due gives the previous and next scheduled times', async () => {
  const explain = await setupHourlyJob({}, (machine, uid) => {
    machine.node('n1');
    machine.nowMs = NOON_MS + 61 * MINUTE_MS;
    machine.fire(uid);
  });

  const { answer } = await explain('2026-01-01T13:30:00Z');

  const times = 'the previous time is 2026-01-01T14:00:00+01:00, the next one is 2026-01-01T15:00:00+01:00';
  assert.equal(answer, `it will not be due then; ${times}`);
  assert.equal((await explain('2026-01-01T14:00:00Z')).answer, 'it is due in 59m0s');
  assert.equal((await explain('2026-01-01T13:00:00Z')).answer, 'it waits for a node with a free slot');
});

test('the explanation of a scheduled time that was moved by a calendar mentions that calendar', async () => {
  const explain = await setupHourlyJob({}, (machine) => {
    machine.submit({ type: 'set-record', kind: 'calendar', name: 'uk', value: { closed: ['01-02'] } });
    machine.put({ name: 'a', schedule: '0 9 2 * *', timezone: 'Europe/Berlin', calendars: ['uk'], onClosed: 'next' });
  });

  const { answer } = await explain('2026-01-02T08:00:00Z');

  const moved = 'times on days excluded by uk move to the next business day';
  assert.equal(answer, `it will not be due then; ${moved}; the next one is 2026-01-03T09:00:00+01:00`);
});

test('without a time, the explanation mentions a latest time that a calendar has skipped but not yet recorded', async () => {
  const answerAfter = async (minutes: number) => {
    const explain = await setupHourlyJob({}, (machine) => {
      machine.submit({ type: 'set-record', kind: 'calendar', name: 'uk', value: { closed: ['01-01'] } });
      machine.put({ name: 'a', schedule: '0 * * * *', timezone: 'Europe/Berlin', calendars: ['uk'] });
      machine.nowMs = NOON_MS + minutes * MINUTE_MS;
    });
    return (await explain()).answer;
  };

  const next = 'the next one is 2026-01-02T00:00:00+01:00';
  assert.equal(await answerAfter(30), `it has not been due yet; ${next}`);
  for (const minutes of [120, 150])
    assert.equal(
      await answerAfter(minutes),
      `it has had no scheduled run yet; ${next}; its latest scheduled time, 2026-01-01T15:00:00+01:00, was skipped: one of its calendars excludes that time`,
    );
});

test('within a skipped period, scheduled times are explained with the skip reason, and all other times as not due', async () => {
  const explain = await setupHourlyJob({ disabled: true }, (machine) => {
    machine.nowMs = NOON_MS + 200 * MINUTE_MS;
    machine.submit({ type: 'toggle-job', name: 'a', disabled: false });
  });

  assert.equal((await explain('2026-01-01T14:00:00Z')).answer, 'it did not run: the job was disabled');
  assert.equal((await explain('2026-01-01T14:20:00Z')).outcome, 'not-due');
  assert.equal((await explain('soon')).invalidField, 'time');
});

test("the explanation of a scheduled time skipped by the current pause gives the pause's reason and end time", async () => {
  const pausedUntil = (untilMs: number | null) =>
    setupHourlyJob({}, (machine, uid) => {
      machine.submit({ type: 'set-pause', of: { type: 'job', name: 'a' }, pause: { untilMs, reason: 'the move' } });
      machine.nowMs = NOON_MS + 61 * MINUTE_MS;
      machine.fire(uid);
    });

  const explainIndefinitePause = await pausedUntil(null);
  const explainTimedPause = await pausedUntil(NOON_MS + 90 * MINUTE_MS);

  const paused = 'the job is paused until';
  assert.equal((await explainIndefinitePause()).answer, `it did not run: ${paused} it is resumed (the move)`);
  assert.equal((await explainTimedPause()).answer, `it did not run: ${paused} 2026-01-01T14:30:00+01:00 (the move)`);
  assert.match(
    String((await explainIndefinitePause('2026-01-01T14:00:00Z')).answer),
    /^it is due in 59m0s; the job is paused until/,
  );
});

test('the explanation notes when the next scheduled time will be skipped because the job is paused', async () => {
  const pausedFor = (minutes: number) =>
    setupHourlyJob({}, (machine) => {
      const untilMs = NOON_MS + minutes * MINUTE_MS;
      machine.submit({ type: 'set-pause', of: { type: 'job', name: 'a' }, pause: { untilMs, reason: '' } });
    });

  const [explainLongPause, explainShortPause] = [await pausedFor(90), await pausedFor(30)];

  assert.match(
    String((await explainLongPause()).answer),
    /; the next one is 2026-01-01T14:00:00\+01:00, which the pause skips$/,
  );
  assert.match(String((await explainShortPause()).answer), /; the next one is 2026-01-01T14:00:00\+01:00$/);
});

test('the explanation of a scheduled time skipped because of an overlap identifies the overlapping run', async () => {
  const explain = await setupHourlyJob({ concurrency: 'forbid' }, (machine, uid) => {
    const node = machine.node('n1');
    machine.nowMs = NOON_MS + 60 * MINUTE_MS;
    machine.fire(uid, [node]);
    machine.nowMs += 60 * MINUTE_MS;
    machine.fire(uid, [node]);
  });

  const { answer } = await explain();

  assert.match(String(answer), /forbids overlaps: run 0-1-s1767272400000, since 2026-01-01T14:00:00\+01:00$/);
});

test("a child job's explanation says what prevents it from running after its parent", async () => {
  const { call, backend } = setup();
  const answers: unknown[] = [];
  for (const changes of [{ parentStatus: 'failed' }, { parentStatus: 'success' }, { disabled: true }] as const) {
    const view = storedView('a');
    const job = { ...view.job, schedule: '', parentJob: 'load', disabled: 'disabled' in changes };
    backend.stored.set('a', { ...view, ...changes, job });
    const { json } = await call('GET', '/v1/jobs/a/why');
    answers.push(at(json, 'answer'));
  }

  const text = 'it has no schedule of its own: it runs after each success of load';
  assert.deepEqual(answers, [`${text}, whose last run failed`, text, `${text}; the job is disabled`]);
});

test('the explanation for a job without a schedule describes its latest run', async () => {
  const explain = await setupHourlyJob({}, (machine) => {
    machine.node('n1');
    machine.put({ name: 'a', schedule: '@manually' });
    const submitted = machine.submit({ type: 'run-job', name: 'a' });
    machine.finish(attemptIdOf(submitted.type === 'run' ? submitted.run.id : '', 0, 1), 'failed');
  });

  const { answer, steps } = await explain();

  assert.match(String(answer), /@manually; the latest run is from 2026-01-01T12:00:00Z: it ran: failed$/);
  assert.match(JSON.stringify(steps), /"fired".*the run has ended: failed/);
});

test("a child job's explanation lists the successful parent runs that did not trigger it, with the reason", async () => {
  const afterSuccesses = (count: number) =>
    setupHourlyJob({}, (machine) => {
      machine.node('n1');
      machine.put({ name: 'load' });
      machine.put({ name: 'a', schedule: '', parentJob: 'load', disabled: true });
      for (let done = 0; done < count; done += 1) {
        machine.nowMs += MINUTE_MS;
        const submitted = machine.submit({ type: 'run-job', name: 'load' });
        machine.finish(attemptIdOf(submitted.type === 'run' ? submitted.run.id : '', 0, 1), 'succeeded');
      }
      machine.submit({ type: 'toggle-job', name: 'a', disabled: false });
    });

  const [explainAfterOne, explainAfterTwo] = [await afterSuccesses(1), await afterSuccesses(2)];

  const rule = 'it has no schedule of its own: it runs after each success of load';
  const [first, second] = ['2026-01-01T12:01:00Z', '2026-01-01T12:02:00Z'];
  assert.equal(
    (await explainAfterOne()).answer,
    `${rule}; the last one, at ${first}, started no run: the job was disabled`,
  );
  assert.equal(
    (await explainAfterTwo()).answer,
    `${rule}; the last 2, from ${first} to ${second}, started no run: the job was disabled`,
  );
  assert.equal((await explainAfterTwo()).outcome, 'skipped');
});

test('the explanation of the latest time mentions a manual run that waits for a blackout to end', async () => {
  let run = '';
  const explain = await setupHourlyJob({}, (machine, uid) => {
    machine.submit({ type: 'set-record', kind: 'calendar', name: 'closed', value: { closed: ['mon-sun'] } });
    machine.put({ name: 'a', schedule: '0 * * * *', blackout: ['closed'] });
    machine.node('n1');
    machine.submit({ type: 'run-job', name: 'a' });
    run = machine.openRuns(uid)[0]?.id as string;
  });

  const { answer } = await explain();

  const expected = `; run ${run} waits for a blackout to end`;
  assert.ok(String(answer).endsWith(expected), String(answer));
});

test('a cancelled delayed run is reported as not having run', async () => {
  const explain = await setupHourlyJob({}, (machine) => {
    machine.put({ name: 'a', schedule: '@manually' });
    const submitted = machine.submit({ type: 'run-job', name: 'a', terms: { delayMs: 60 * MINUTE_MS } });
    machine.nowMs += MINUTE_MS;
    machine.submit({ type: 'stop-run', run: submitted.type === 'run' ? submitted.run.id : '' });
  });

  const { answer, steps } = await explain();

  assert.match(String(answer), /: it did not run: it was cancelled before it started$/);
  assert.deepEqual(steps.slice(0, 2), ['fired', 'delayed by 1h']);
  assert.match(steps.slice(2).join(), /^the run has ended: cancelled[^,]*(, stopped [^,]*)?$/);
});

test('an @at time that had passed when the job was created is reported as such', async () => {
  const explain = await setupHourlyJob({ schedule: '@at 2025-12-01T00:00:00Z' }, () => {});

  const { answer } = await explain();

  assert.equal(
    answer,
    'it will not run: its time (@at 2025-12-01T00:00:00Z) had already passed when the job was created',
  );
});

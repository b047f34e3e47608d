import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { attemptView, jobView, runView } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';

const RUN_ID = '0-2a-hrun0';

test('every view of an attempt names the process that holds its output open', async () => {
  const { call, backend } = setup();
  const runningAttempt = { state: 'started', finishedMs: null, exitCode: null, outputTail: '', assignedMs: 0 } as const;
  const views = [attemptView(`${RUN_ID}-0-1`, runningAttempt), attemptView(`${RUN_ID}-1-1`, runningAttempt)];
  const run = runView(RUN_ID, { state: 'running', finishedMs: null, targets: 2 });
  backend.finished.set(RUN_ID, { run, executions: views, job: undefined as never });
  backend.busyItems = views;
  backend.fires.at = async () => {
    const facts = { atMs: 0, outcome: 'open', reason: '', previousMs: null, nextMs: null } as const;
    return { ...facts, run: { run, executions: views, job: undefined as never }, index: 1 };
  };
  await call('POST', '/v1/jobs', { name: 'a', schedule: '@hourly', command: 'daemon &' });
  backend.executions.outputPart = async (_node, { execution }) => {
    const part = { from: 0, bytes: new Uint8Array(0), writtenBytes: 0 };
    return execution === `${RUN_ID}-1-1` ? { ...part, waitsFor: { name: 'sleep', pid: 4711 } } : part;
  };

  const busyReply = await call('GET', '/v1/busy');
  const runReply = await call('GET', `/v1/runs/${RUN_ID}`);
  const whyReply = await call('GET', '/v1/jobs/a/why');

  const holder = { name: 'sleep', pid: 4711 };
  assert.deepEqual([at(busyReply.json, '0.waits_for'), at(busyReply.json, '1.waits_for')], [undefined, holder]);
  assert.deepEqual(at(runReply.json, 'executions.1.waits_for'), holder);
  assert.match(
    String(at(whyReply.json, 'answer')),
    /^it is running now; run 0-2a-hrun0 is still running on alpha: its main process has exited, but sleep \(process 4711\) still holds/,
  );
});

test('an unresponsive node delays the list of running attempts only briefly', async () => {
  const { call, backend } = setup({ clock: new SystemClock() });
  backend.busyItems = [attemptView(`${RUN_ID}-0-1`, { state: 'started', assignedMs: 0 })];
  backend.executions.outputPart = () => new Promise(() => {});

  const busyReply = await call('GET', '/v1/busy');

  assert.deepEqual([at(busyReply.json, '0.id'), at(busyReply.json, '0.waits_for')], [`${RUN_ID}-0-1`, undefined]);
});

test('a short output that is not valid UTF-8 is shown with replacement characters', async () => {
  const { call, backend } = setup();
  const bytes = Buffer.from('Journée\n', 'latin1');
  const view = attemptView(`${RUN_ID}-0-1`, { outputTail: 'Journ\ufffde\n', outputBytes: 8, storedBytes: 8 });
  backend.finished.set(RUN_ID, { run: runView(RUN_ID), executions: [view], job: undefined as never });
  backend.outputs.set(view.id, bytes);

  const run = await call('GET', `/v1/runs/${RUN_ID}`);
  const logs = await call('GET', `/v1/runs/${RUN_ID}/logs`);

  assert.deepEqual([at(run.json, 'executions.0.output'), logs.text], ['Journ\ufffde\n', 'Journ\ufffde\n']);
});

test('listing executions with `output_size_limit=0` does not fetch non-UTF-8 output from any server', async () => {
  const { call, backend } = setup();
  const view = attemptView(`${RUN_ID}-0-1`, { outputTail: 'Journ\ufffde\n', outputBytes: 8, storedBytes: 8 });
  backend.stored.set('a', jobView('a'));
  backend.finished.set(RUN_ID, { run: runView(RUN_ID), executions: [view], job: undefined as never });

  await call('GET', '/v1/jobs/a/executions?output_size_limit=0');

  assert.deepEqual(backend.searches, []);
});

test('an unidentified process that holds the output open has a null PID', async () => {
  const { call, backend } = setup();
  backend.busyItems = [attemptView(`${RUN_ID}-0-1`, { state: 'started', assignedMs: 0 })];
  const waitsFor = { name: '', pid: null };
  backend.executions.outputPart = async () => ({ from: 0, bytes: new Uint8Array(0), writtenBytes: 0, waitsFor });

  const busyReply = await call('GET', '/v1/busy');

  assert.deepEqual(at(busyReply.json, '0.waits_for'), waitsFor);
});

test("an attempt's progress is shown with it, and streamed to clients that follow the run", async () => {
  const { call, backend } = setup();
  const run = runView(RUN_ID, { state: 'running', finishedMs: null });
  const runningAttempt = attemptView(`${RUN_ID}-0-1`, { state: 'started', finishedMs: null, assignedMs: 0 });
  backend.finished.set(RUN_ID, { run, executions: [runningAttempt], job: undefined as never });
  const reports = [
    { percent: 40, text: 'orders' },
    { percent: 40, text: 'orders' },
    { percent: null, text: 'mails' },
  ];
  const status = { progress: reports[0] as (typeof reports)[0] };
  backend.executions.outputPart = async () => ({ from: 0, bytes: new Uint8Array(0), writtenBytes: 0, ...status });

  const runReply = await call('GET', `/v1/runs/${RUN_ID}`);
  backend.executions.outputPart = async () => {
    const [progress] = reports.splice(0, 1);
    if (progress !== undefined) return { from: 0, bytes: new Uint8Array(0), writtenBytes: 0, progress };
    const ended = attemptView(runningAttempt.id, { state: 'succeeded', outputTail: '', outputBytes: 0, result: '8' });
    backend.finished.set(RUN_ID, { run: runView(RUN_ID), executions: [ended], job: undefined as never });
    return null;
  };
  const events = await call('GET', `/v1/runs/${RUN_ID}/logs?follow=true`, undefined, { accept: 'text/event-stream' });

  assert.deepEqual(at(runReply.json, 'executions.0.progress'), { percent: 40, text: 'orders' });
  const streamed = [...events.text.matchAll(/"type":"progress".*?"percent":([0-9a-z]+),"text":"([a-z]+)"/g)];
  assert.deepEqual(
    streamed.map(([, percent, text]) => [percent, text]),
    [
      ['40', 'orders'],
      ['null', 'mails'],
    ],
  );
});

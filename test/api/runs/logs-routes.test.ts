import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attemptView, runView } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';

const RUN_ID = '0-2a-hrun0';
const ACCEPT_EVENTS = { accept: 'text/event-stream' };

function setupRun(...executions: readonly Parameters<typeof attemptView>[1][]) {
  const { call, backend } = setup();
  const views = executions.map((changes, target) => attemptView(`${RUN_ID}-${target}-1`, changes));
  const run = runView(RUN_ID, { targets: views.length });
  backend.finished.set(RUN_ID, { run, executions: views, job: undefined as never });
  return { call, backend };
}

function eventsOf(text: string): readonly { readonly id: string | undefined; readonly data: unknown }[] {
  return text
    .split('\n\n')
    .filter((block) => block !== '')
    .map((block) => ({
      id: /^id: (.*)$/m.exec(block)?.[1],
      data: JSON.parse(/^data: (.*)$/m.exec(block)?.[1] ?? ''),
    }));
}

test("a run's output is plain text by default, and an event stream on request", async () => {
  const { call } = setupRun({ outputTail: 'grün\n' });

  const plain = await call('GET', `/v1/runs/${RUN_ID}/logs`);
  const streamed = await call('GET', `/v1/runs/${RUN_ID}/logs`, undefined, ACCEPT_EVENTS);
  const followed = await call('GET', `/v1/runs/${RUN_ID}/logs?follow=true`);

  assert.deepEqual([plain.status, plain.headers['content-type']], [200, 'text/plain; charset=utf-8']);
  assert.equal(plain.text, 'grün\n');
  assert.equal(streamed.headers['content-type'], 'text/event-stream');
  assert.equal(followed.text, streamed.text);
  const events = eventsOf(streamed.text);
  assert.deepEqual(
    events.map(({ data }) => at(data, 'type')),
    ['run', 'output', 'execution-ended', 'end'],
  );
  const output = {
    stream: 'both',
    offset: 0,
    text: 'grün\n',
    execution: `${RUN_ID}-0-1`,
    node_name: 'alpha',
    attempt: 1,
  };
  assert.deepEqual(events[1], { id: '0-1:6', data: { type: 'output', ...output } });
  assert.equal(at(events[3]?.data, 'run.state'), 'succeeded');
});

test('a client can resume a log stream after the last event that it received', async () => {
  const { call, backend } = setupRun({ state: 'started' }, { outputTail: 'other\n' });
  backend.growing.set(`${RUN_ID}-0-1`, Buffer.from('first second'));

  const resumed = await call('GET', `/v1/runs/${RUN_ID}/logs?from=0-1:6,1-1:end`, undefined, ACCEPT_EVENTS);
  const browser = await call('GET', `/v1/runs/${RUN_ID}/logs`, undefined, {
    ...ACCEPT_EVENTS,
    'last-event-id': '0-1:6,1-1:end',
  });

  const texts = eventsOf(resumed.text).flatMap(({ data }) => at(data, 'text') ?? []);
  assert.deepEqual(texts, ['second']);
  assert.equal(browser.text, resumed.text);
});

test('a browser that reconnects after the end event gets 204, so that it stops', async () => {
  const { call } = setupRun({ outputTail: 'done\n' });
  const followed = eventsOf((await call('GET', `/v1/runs/${RUN_ID}/logs?follow=true`)).text);
  const lastEventId = String(followed.at(-1)?.id);

  const resumed = await call('GET', `/v1/runs/${RUN_ID}/logs?follow=true`, undefined, {
    ...ACCEPT_EVENTS,
    'last-event-id': lastEventId,
  });

  assert.deepEqual([resumed.status, resumed.text], [204, '']);
});

test('discarded output is marked as a gap', async () => {
  const { call } = setupRun({ outputTail: 'the end\n', outputBytes: 10_000, storedBytes: 8 });

  const plain = await call('GET', `/v1/runs/${RUN_ID}/logs`);
  const streamed = await call('GET', `/v1/runs/${RUN_ID}/logs`, undefined, ACCEPT_EVENTS);

  assert.equal(plain.text, 'carillon: 9992 bytes of output are missing\nthe end\n');
  const gap = { type: 'gap', offset: 0, bytes: 9_992, execution: `${RUN_ID}-0-1`, node_name: 'alpha', attempt: 1 };
  assert.deepEqual(eventsOf(streamed.text)[1]?.data, gap);
});

for (const [url, status, message] of [
  ['/v1/runs/0-2a-hother/logs', 404, /there is no run '0-2a-hother'/],
  [`/v1/runs/${RUN_ID}/logs?follow=perhaps`, 400, /follow.*perhaps/],
  [`/v1/runs/${RUN_ID}/logs?from=7`, 400, /from.*7.*such as 0-1:512/],
] as const) {
  test(`GET ${url} returns ${status} and says why`, async () => {
    const { call } = setupRun({});

    const reply = await call('GET', url);

    assert.equal(reply.status, status);
    assert.match(reply.text, message);
  });
}

test('HEAD on the logs of a running run returns immediately', async () => {
  const { call } = setupRun({ state: 'started' });

  const reply = await call('HEAD', `/v1/runs/${RUN_ID}/logs?follow=true`);

  assert.deepEqual([reply.status, reply.headers['content-type'], reply.text], [200, 'text/event-stream', '']);
});

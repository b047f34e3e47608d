import assert from 'node:assert/strict';
import { test } from 'node:test';
import { dispatchRequest } from '../../../src/api/dispatch.ts';
import type { ApiContext, ApiResponse, StreamEvent } from '../../../src/api/request.ts';
import { JobNames, NAMED_JOBS_MAX } from '../../../src/api/state/change-feed.ts';
import { DiskReader } from '../../../src/api/state/disk-reader.ts';
import type { Changes } from '../../../src/scheduler/storage/changes.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { MemoryDatabase } from '../../store/memory-storage.ts';
import { jobView } from '../fake-backend.ts';
import { at, type Setup, setup } from '../http-transport.ts';
import { operationOf } from '../operation-of.ts';

const EVERYTHING_CHANGED = { type: 'change', jobs: 'all', nodes: true, cluster: true };
const NO_CLUSTER_CHANGES = { nodes: false, cluster: false };

async function openStream({ context }: Setup, query = {}): Promise<AsyncGenerator<StreamEvent>> {
  const response: ApiResponse = await dispatchRequest(context, 'http', operationOf('events'), {
    query,
    body: new Uint8Array(),
    name: '',
    id: '',
  });
  assert(response.events !== undefined, JSON.stringify(response.body));
  return response.events;
}

async function nextEvent(
  events: AsyncGenerator<StreamEvent>,
  context: ApiContext,
  afterMs = 250,
): Promise<StreamEvent> {
  const pending = events.next();
  // The stream sets its timer a tick later.
  for (const delayMs of [afterMs, 0]) {
    await new Promise(setImmediate);
    (context.clock as VirtualClock).advance(delayMs);
  }
  return (await pending).value as StreamEvent;
}

function emitChange(fixture: Setup, changes: Partial<Changes>): void {
  for (const listener of fixture.backend.listeners) listener({ jobs: [], ...NO_CLUSTER_CHANGES, ...changes }, 43);
}

test('an event stream starts with an event that marks everything as changed, followed by batched changes', async () => {
  const fixture = setup();
  const events = await openStream(fixture);
  assert.deepEqual(await nextEvent(events, fixture.context), { id: '41', event: EVERYTHING_CHANGED });

  emitChange(fixture, { jobs: ['a'] });
  emitChange(fixture, { jobs: ['a', 'b'], nodes: true });

  assert.deepEqual(await nextEvent(events, fixture.context), {
    id: '43',
    event: { type: 'change', jobs: ['a', 'b'], nodes: true, cluster: false },
  });
  for (let job = 0; job <= NAMED_JOBS_MAX; job += 1) emitChange(fixture, { jobs: [`job-${job}`] });
  assert.deepEqual((await nextEvent(events, fixture.context))?.event, {
    type: 'change',
    jobs: 'all',
    ...NO_CLUSTER_CHANGES,
  });
});

test('an idle event stream sends heartbeats, and a disconnected reader is released', async () => {
  const fixture = setup();
  const events = await openStream(fixture);
  await nextEvent(events, fixture.context);
  const { clock } = fixture.context;

  const pending = events.next();
  for (let second = 0; second < 6; second += 1) {
    await new Promise(setImmediate);
    (clock as VirtualClock).advance(1_000);
  }

  assert.equal((await pending).value, null);
  assert.equal(fixture.context.listening.count, 1);
  await events.return(undefined);
  assert.deepEqual([fixture.context.listening.count, fixture.backend.listeners.size], [0, 0]);
});

for (const [moment, afterMs] of [
  ['while changes are being batched', 0],
  ['while nothing changes', 250],
] as const) {
  test(`an event stream releases its listener when the client disconnects ${moment}`, async () => {
    const fixture = setup();
    const events = await openStream(fixture);
    await nextEvent(events, fixture.context);
    const clock = fixture.context.clock as VirtualClock;
    const pending = events.next();
    await new Promise(setImmediate);
    clock.advance(afterMs);
    await new Promise(setImmediate);

    const ended = events.return(undefined);
    clock.advance(250 - afterMs);

    assert.equal((await pending).value ?? null, null);
    await ended;
    assert.equal(fixture.context.listening.count, 0);
  });
}

test('an event stream can be limited to one job, and an unknown job gives 404', async () => {
  const fixture = setup();
  fixture.backend.stored.set('a', jobView('a'));
  const events = await openStream(fixture, { job: 'a' });
  const jobChange = { type: 'change', jobs: ['a'], ...NO_CLUSTER_CHANGES };
  assert.deepEqual((await nextEvent(events, fixture.context))?.event, jobChange);

  emitChange(fixture, { jobs: ['b'], nodes: true, cluster: true });
  const pending = nextEvent(events, fixture.context);
  emitChange(fixture, { jobs: ['a', 'c'] });

  assert.deepEqual((await pending)?.event, jobChange);
  const missing = await fixture.call('GET', '/v1/events?job=b');
  assert.deepEqual([missing.status, at(missing.json, 'detail')], [404, "there is no job 'b'"]);
});

test('event streams beyond the limit are rejected with 429', async () => {
  const fixture = setup({ listening: { count: 3, countMax: 3 } });

  const reply = await fixture.call('GET', '/v1/events');

  assert.equal(reply.status, 429);
  assert.match(reply.text, /3 clients are already streaming events from this server/);
});

test('HTTP event streams end after an hour only if many are open, since proxies may keep dead connections', async () => {
  const { call, context } = setup({ listening: { count: 0, countMax: 4 } });
  const clock = context.clock as VirtualClock;
  let reply: Awaited<ReturnType<typeof call>> | undefined;
  void call('GET', '/v1/events').then((ended) => {
    reply = ended;
  });

  const advance = async (minutesMax: number): Promise<number> => {
    let minutes = 0;
    for (; reply === undefined && minutes < minutesMax; minutes += 1) {
      clock.advance(60_000);
      await new Promise(setImmediate);
    }
    return minutes;
  };

  const withOneStream = await advance(150);
  context.listening.count += 1;
  const withManyStreams = await advance(90);
  context.listening.count -= 1;

  assert.deepEqual(
    [withOneStream, withManyStreams >= 25 && withManyStreams < 40],
    [150, true],
    `${withManyStreams} minutes`,
  );
  assert.match(String(reply?.text), /^id: 41\nevent: change\n.*\n\n:\n\n/);
  assert.equal(context.listening.count, 0);
});

test('HEAD on the event stream returns immediately, regardless of Accept', async () => {
  const reply = await setup().call('HEAD', '/v1/events');

  assert.deepEqual([reply.status, reply.headers['content-type']], [200, 'text/event-stream']);
});

test('a change event names a just-deleted job, and reports all jobs if many have changed', () => {
  const storage = new MemoryDatabase({ label: 'state', clock: new VirtualClock() }).open();
  const names = new JobNames(new DiskReader(() => storage));
  names.keep('0-1', 'gone');

  assert.deepEqual(names.named({ jobs: ['0-1', '0-2'], ...NO_CLUSTER_CHANGES }).jobs, ['gone']);
  const manyJobs = Array.from({ length: NAMED_JOBS_MAX + 1 }, () => '0-1');
  assert.equal(names.named({ jobs: manyJobs, ...NO_CLUSTER_CHANGES }).jobs, 'all');
});

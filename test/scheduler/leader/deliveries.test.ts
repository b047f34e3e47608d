/** The order and pace of deliveries, from the stored rows to the messenger. */
import assert from 'node:assert/strict';
import type { Happening } from '../../../src/jobs/happening.ts';
import type { DeliveryFailure } from '../../../src/messages/notification.ts';
import type { ApplyContext } from '../../../src/scheduler/state/core/apply-context.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import type { MessageRow, RunSummary } from '../../../src/scheduler/state/model/notification-rows.ts';
import { queueNotification } from '../../../src/scheduler/state/notifications/notification-queue.ts';
import { fc } from '../../helpers/seed.ts';
import { test } from '../../helpers/slow.ts';
import { sampleNotification } from '../../messages/sample-notification.ts';
import { SECOND_MS } from '../machine.ts';
import { Server } from '../server.ts';

const MINUTE_MS = 60 * SECOND_MS;
const { isForPrograms: _unset, ...SAMPLE } = sampleNotification();

interface Request {
  readonly receiver: string;
  readonly job: string;
  /** The position in the queue, from 0. */
  readonly number: number;
  readonly atMs: number;
}

function refusal(status: number): DeliveryFailure {
  return { error: `status ${status}`, status };
}

/** Each request takes 50 ms. `respond` returns false to accept it, and null to hang. */
function setup(respond: (request: Request) => DeliveryFailure | false | null, recipients = ['ops']) {
  const server = new Server();
  const { state, clock } = server.machine;
  server.lead();
  server.advance(SECOND_MS);
  const startedMs = clock.monotonic();
  const [requests, accepted]: [Request[], Request[]] = [[], []];
  server.recipients = recipients;
  server.deliveryMs = 50;
  server.deliver = (delivery) => {
    const { job, heldBack = 0 } = delivery.type === 'send' ? delivery.message : { job: delivery.output.job };
    const receiver = delivery.only?.[0] ?? '';
    const request = { receiver, job: job.name, number: heldBack, atMs: clock.monotonic() - startedMs };
    requests.push(request);
    const failure = respond(request);
    if (failure === false) accepted.push(request);
    return failure === false ? [] : failure && [{ receiver, ...failure }];
  };
  const queueRow = (about: MessageRow['about']): void => {
    const events: StateEvent[] = [];
    queueNotification({ state, loggedMs: clock.now(), events } as ApplyContext, about);
    server.scheduler.send({ type: 'events', events });
    server.settle();
  };
  let count = 0;
  const queue = (name: string, happening: Happening = 'failed', id?: string): void => {
    const run = id === undefined ? null : ({ ...SAMPLE.run, id } as RunSummary);
    queueRow({ ...SAMPLE, type: 'news', uid: '1-0', job: { ...SAMPLE.job, name }, happening, run, heldBack: count++ });
  };
  const failOver = (): void => {
    server.role({ role: 'follower' });
    server.lead();
  };
  const got = (name = 'ops'): number[] => accepted.flatMap(({ receiver, number }) => (receiver === name ? number : []));
  const rows = (prefix: string): MessageRow[] =>
    [...server.machine.rows()].flatMap(([key, row]) => (key.startsWith(prefix) && row.type === 'message' ? row : []));
  return { server, requests, accepted, queue, queueRow, failOver, got, rows };
}

function upTo(length: number): number[] {
  return Array.from({ length }, (_, number) => number);
}

function assertOrdered(accepted: readonly Request[]): void {
  const latest = new Map<string, number>();
  for (const { receiver, job, number } of accepted) {
    assert.ok(number > (latest.get(receiver + job) ?? -1), `${receiver} got ${number} of ${job} too late`);
    latest.set(receiver + job, number);
  }
}

test('a recovery waits for the retry of its failure, also after a failover', () => {
  for (const hasFailover of [false, true]) {
    const { server, queue, failOver, got, rows } = setup(({ atMs }) => atMs === 0 && refusal(503));
    queue('sync');
    queue('sync', 'recovered');

    server.advance(SECOND_MS);
    if (hasFailover) failOver();
    server.advance(2 * SECOND_MS);

    assert.deepEqual([got(), rows('')], [[0, 1], []]);
  }
});

for (const count of [400, 10_000]) {
  test(`${count} notifications reach a rate-limited receiver in order and at its rate`, { slow: true }, () => {
    let [allowance, countedMs] = [3, 0];
    const { server, queue, requests, accepted, rows } = setup(({ atMs }) => {
      [allowance, countedMs] = [Math.min(3, allowance + (atMs - countedMs) / SECOND_MS), atMs];
      if (allowance < 1) return { ...refusal(429), pauseMs: SECOND_MS };
      allowance -= 1;
      return false;
    });

    for (const number of upTo(count)) queue(`job${number % 40}`);
    server.advance(10 * SECOND_MS);
    assert.ok(rows('').every(({ tries }) => tries === 0));
    server.advance(count * SECOND_MS);

    assert.deepEqual([accepted.length, rows('').length], [count, 0]);
    assert.ok(requests.length < 1.6 * count, `${requests.length} requests`);
    assertOrdered(accepted);
  });

  test(`with ${count} notifications, dead receivers delay no other, and catch up in order`, { slow: true }, () => {
    const { server, queue, failOver, requests, accepted, got, rows } = setup(
      ({ receiver, atMs }) =>
        receiver !== 'ops' && atMs < 10 * MINUTE_MS && (receiver === 'deaf' ? null : refusal(503)),
      ['deaf', 'down', 'ops'],
    );

    for (const number of upTo(count)) queue(`job${number % 200}`);
    server.advance((count / 4) * 50 + SECOND_MS);
    assert.equal(got().length, count);
    failOver();
    server.advance(15 * MINUTE_MS);

    assert.deepEqual([accepted.length, rows('').length], [3 * count, 0]);
    assert.ok(requests.length - accepted.length < 800, `${requests.length} requests`);
    assertOrdered(accepted);
  });
}

test('above 10,000 notifications, only the failing receiver loses its oldest', { slow: true }, () => {
  const { server, queue, got, rows } = setup(({ receiver }) => receiver === 'down' && refusal(503), ['down', 'ops']);
  for (const number of upTo(10_000)) queue(`job${number % 200}`);
  server.advance(3 * MINUTE_MS);

  for (const number of upTo(50)) queue(`job${number}`);
  server.advance(10 * SECOND_MS);

  assert.deepEqual([got().length, rows('message/').length], [10_050, 10_000]);
  assert.deepEqual(
    rows('undelivered/').map(({ about, undelivered }) => [
      about.type === 'news' && about.heldBack,
      undelivered?.length,
    ]),
    upTo(50).map((number) => [number, 1]),
  );
});

test('Retry-After pauses all jobs of a receiver, for at most ten minutes', () => {
  for (const pauseMs of [2 * MINUTE_MS, Number.MAX_SAFE_INTEGER]) {
    const { server, queue, requests, got, rows } = setup(({ atMs }) => atMs === 0 && { ...refusal(503), pauseMs });
    queue('first');
    server.advance(SECOND_MS);
    assert.equal(rows('message/')[0]?.tries, 1);

    queue('second');
    server.advance(11 * MINUTE_MS);

    assert.deepEqual([requests[1]?.atMs, got()], [50 + Math.min(pauseMs, 10 * MINUTE_MS), [0, 1]]);
  }
});

test('a notification that alone keeps getting Retry-After stops pausing its receiver, except with 429', {
  slow: true,
}, () => {
  for (const [status, expected] of [
    [503, [2, 1, 3]],
    [429, [2]],
  ] as const) {
    const { server, queue, got } = setup(({ number }) => number === 0 && { ...refusal(status), pauseMs: MINUTE_MS });
    queue('sync');
    queue('sync', 'recovered');
    server.advance(SECOND_MS);
    queue('other');
    server.advance(5.5 * MINUTE_MS);

    queue('other');
    server.advance(2 * SECOND_MS);

    assert.deepEqual(got(), expected);
  }
});

test('a refused failure blocks only its job, for a limited time, and never follows the recovery', {
  slow: true,
}, () => {
  for (const failure of [refusal(400), refusal(500), refusal(503), null]) {
    const { server, queue, got, rows } = setup(({ number }) => number === 0 && failure);
    queue('sync');
    queue('sync', 'recovered');
    server.advance(20 * SECOND_MS);

    queue('other');
    server.advance(SECOND_MS);
    assert.deepEqual(got(), [2]);
    server.advance(failure === null ? 17 * MINUTE_MS : 45 * SECOND_MS);

    assert.deepEqual([got(), rows('message/')], [[2, 1], []]);
    assert.match(rows('undelivered/')[0]?.undelivered?.[0]?.error ?? '', /; superseded by a later notification$/);
  }
});

test('overtaken notifications are still retried, and their delays do not add up', () => {
  const { server, queue, got, rows } = setup(({ number, atMs }) => number < 30 && atMs < 2 * MINUTE_MS && refusal(400));

  for (const _ of upTo(31)) queue('sync');
  server.advance(70 * SECOND_MS);
  assert.deepEqual(got(), [30]);
  server.advance(3 * MINUTE_MS);

  assert.deepEqual([got().length, rows('')], [31, []]);
});

test('400 refused notifications delay neither a new one nor its retry', { slow: true }, () => {
  let tries = 0;
  const { server, queue, got } = setup(({ job }) => (job !== 'good' || ++tries === 1) && refusal(404));
  for (const number of upTo(400)) queue(`job${number}`);
  server.advance(MINUTE_MS);

  queue('good');
  assert.equal(tries, 1);
  server.advance(15 * SECOND_MS);

  assert.deepEqual(got(), [400]);
});

test('what waits for a dead receiver shows its error, and is abandoned after a day', { slow: true }, () => {
  const { server, queue, rows } = setup(() => ({ error: 'connection refused' }));
  queue('sync');
  queue('sync', 'recovered');
  const errors = (prefix: string) => rows(prefix).map(({ tries, undelivered }) => tries > 0 && undelivered?.[0]?.error);
  const both = ['connection refused', 'connection refused'];

  server.advance(MINUTE_MS);
  assert.deepEqual(errors('message/'), both);
  server.advance((24 * 60 - 2) * MINUTE_MS);
  assert.deepEqual(errors('message/'), both);
  server.advance(2 * MINUTE_MS);

  assert.deepEqual([errors('message/'), errors('undelivered/')], [[], both]);
});

test('a permanent failure is abandoned at once, for its address only', () => {
  const gone: DeliveryFailure = { error: '550 no such user', isFinal: true };
  const addresses = ['gone@example.org', 'ann@example.org'];
  const { server, queue, got, rows } = setup(({ receiver }) => receiver === addresses[0] && gone, addresses);

  queue('sync');
  queue('sync', 'recovered');
  server.advance(SECOND_MS);

  assert.deepEqual([got(addresses[1]), rows('message/').length, rows('undelivered/').length], [[0, 1], 0, 2]);
});

test("a busy queue uses four slots, but a run's end waits for its start", { slow: true }, () => {
  const { server, queue, accepted } = setup(() => false);

  for (const number of upTo(1_000)) queue('busy', number % 2 ? 'succeeded' : 'started', `1-0-s${number >> 1}`);
  server.advance((900 / 4 + 110) * 50);

  const times = accepted.toSorted((left, right) => left.number - right.number).map(({ atMs }) => atMs);
  assert.equal(times.length, 1_000);
  assert.ok(times.every((atMs, number) => number % 2 === 0 || atMs >= (times[number - 1] ?? 0) + 50));
});

test('all email addresses share four slots, and so do the processors that send to one host', () => {
  const addresses = upTo(6).map((number) => `p${number}@example.org`);
  const { queue, queueRow, requests } = setup(() => null, addresses);

  queue('mail');
  for (const number of upTo(12)) {
    const name = `host${number % 2}`;
    const processors = { http: { url: `http://${name}.example.org/${number}` } };
    queueRow({ type: 'output', id: `e${number}`, run: '1-0-s1', job: { name }, processors } as never);
  }

  const inFlight = ['mail', 'host0', 'host1'].map((name) => requests.filter(({ job }) => job === name).length);
  assert.deepEqual(inFlight, [4, 4, 4]);
});

test('under failures, failovers and refused entries, notifications first arrive in order, and the newest arrives last', {
  slow: true,
}, async () => {
  const step = fc.tuple(fc.constantFrom('a', 'a', 'b', 'failover', 'refuse'), fc.constantFrom(0, 10, 60, 2_500));
  const steps = fc.array(step, { minLength: 20, maxLength: 40 });
  await fc.assert(
    fc.property(steps, fc.array(fc.nat(40), { maxLength: 5 }), (actions, failing) => {
      let [sent, queued, refusals] = [0, 0, 0];
      const respond = (): DeliveryFailure | false => failing.includes(sent++) && refusal(503);
      const { server, queue, failOver, accepted, rows } = setup(respond, ['x', 'y']);
      server.refuse = ({ type }) => (type === 'settle-messages' && refusals-- > 0 ? 'not-leader' : null);

      for (const [action, delayMs] of actions) {
        if (action === 'failover') failOver();
        else if (action === 'refuse') refusals = 2;
        else queue(action, queued++ % 2 ? 'recovered' : 'failed');
        server.advance(delayMs);
      }
      server.advance(2 * MINUTE_MS);

      const distinct = (all: Request[]) => [...new Map(all.map((one) => [one.receiver + one.number, one])).values()];
      assert.deepEqual([distinct(accepted).length, rows('')], [2 * queued, []]);
      assertOrdered(distinct(accepted));
      assertOrdered(distinct(accepted.toReversed()).toReversed());
    }),
    { numRuns: 60 },
  );
});

test("one receiver's long backlog costs a briefly slowed receiver nothing", { slow: true }, () => {
  const { server, queue, got } = setup(
    ({ receiver, atMs }) => receiver === 'ops' && atMs === 0 && { ...refusal(429), pauseMs: 9 * SECOND_MS },
    ['hook'],
  );
  for (const _ of upTo(10_500)) queue('busy');
  server.recipients = ['ops'];

  queue('sync');
  server.advance(15 * SECOND_MS);

  assert.deepEqual(got(), [10_500]);
});

test("a job's recovery does not supersede its request for an approval", () => {
  const { server, queue, queueRow, got } = setup(
    ({ number, atMs }) => number === 7 && atMs < 2 * MINUTE_MS && refusal(400),
  );
  queueRow({ ...SAMPLE, type: 'news', uid: '1-0', happening: 'waiting', approvalIn: 'w', run: null, heldBack: 7 });

  queue(SAMPLE.job.name, 'recovered');
  server.advance(6 * MINUTE_MS);

  assert.deepEqual(got(), [0, 7]);
});

test('a notification that waits for its retry writes no further log entries', () => {
  const { server, queue } = setup(() => ({ ...refusal(503), pauseMs: MINUTE_MS }));
  queue('sync');
  server.advance(SECOND_MS);
  const { appliedIndex } = server.machine.state.meta;

  server.advance(SECOND_MS);

  assert.equal(server.machine.state.meta.appliedIndex, appliedIndex);
});

/** A webhook refuses the `failed` of one run until `untilMs`, and has accepted the `recovered` of another. */
function withOvertakenFailure(untilMs: number, later: DeliveryFailure | false = false) {
  const scene = setup(({ number, atMs }) => number === 0 && (atMs < untilMs ? refusal(400) : later));
  scene.server.subscriptions = [{ receiver: 'ops', readers: 'programs', labels: {}, happenings: ['failed'] }];
  scene.server.advance(10 * SECOND_MS);
  scene.queue('sync', 'failed', '1-0-h1');
  scene.queue('sync', 'recovered', '1-0-h2');
  scene.server.advance(90 * SECOND_MS);
  assert.deepEqual(scene.got(), [1]);
  return scene;
}

test('a webhook gets an overtaken failure, and then the recovery again, also after a failover', () => {
  for (const hasFailover of [false, true]) {
    const { server, failOver, got, rows } = withOvertakenFailure(2 * MINUTE_MS);

    if (hasFailover) failOver();
    server.advance(3 * MINUTE_MS);

    assert.deepEqual([got(), rows('')], [[1, 0, 1], []]);
  }
});

test('only the latest recovery follows an overtaken failure, and none if the job has failed again', () => {
  for (const hasRecovered of [false, true]) {
    const { server, queue, got, rows } = withOvertakenFailure(2 * MINUTE_MS);

    queue('sync', 'failed', '1-0-h3');
    if (hasRecovered) queue('sync', 'recovered', '1-0-h4');
    server.advance(3 * MINUTE_MS);

    assert.deepEqual([got(), rows('')], [hasRecovered ? [1, 2, 3, 0, 3] : [1, 2, 0], []]);
  }
});

test('a recovery is not repeated if the overtaken failure is abandoned', () => {
  const { server, got, rows } = withOvertakenFailure(2 * MINUTE_MS, { ...refusal(410), isFinal: true });

  server.advance(3 * MINUTE_MS);

  assert.deepEqual([got(), rows('message/'), rows('undelivered/').length], [[1], [], 1]);
});

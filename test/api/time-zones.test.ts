/** Times without a time zone in requests. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { dispatchRequest } from '../../src/api/dispatch.ts';
import { VirtualClock } from '../base/virtual-clock.ts';
import { FakeBackend, fakeContext, jobView, NOW_MS } from './fake-backend.ts';
import { operationOf } from './operation-of.ts';

const NO_BODY = { body: Buffer.alloc(0), id: '' };
const TIME = '23:58';

function setup() {
  const backend = new FakeBackend();
  backend.stored.set('pay', { ...jobView('pay'), zone: 'Asia/Kathmandu' });
  const clock = new VirtualClock(NOW_MS);
  return { backend, clock, context: fakeContext(backend, { clock }) };
}

/** Returns the local time in Kathmandu (UTC+5:45). */
function inKathmandu(atMs: number): string {
  return new Date(atMs + (5 * 60 + 45) * 60_000).toISOString().slice(11, 16);
}

test("the end of a job's pause is read in the job's time zone", async () => {
  const { backend, context } = setup();

  await dispatchRequest(context, 'http', operationOf('pause'), { ...NO_BODY, name: 'pay', query: { until: TIME } });
  await dispatchRequest(context, 'http', operationOf('take'), { ...NO_BODY, name: 'pay', query: { until: TIME } });

  const endTimes = backend.submissions.map(({ intent }) =>
    intent.type === 'set-pause' ? intent.pause?.untilMs : intent.type === 'take-job' ? intent.untilMs : null,
  );
  assert.deepEqual(
    endTimes.map((atMs) => inKathmandu(atMs ?? 0)),
    [TIME, TIME],
  );
});

test("the `since` filter of a job's run list is interpreted in the job's time zone", async () => {
  const { backend, context } = setup();

  await dispatchRequest(context, 'http', operationOf('run-list'), {
    ...NO_BODY,
    name: '',
    query: { job: 'pay', since: TIME },
  });

  assert.equal(inKathmandu(backend.runFilter?.selector.sinceMs ?? 0), TIME);
});

test('pausing jobs in different time zones warns which zone is used', async () => {
  const { backend, clock, context } = setup();
  backend.submit = async () => {
    clock.advance(5);
    return { type: 'pauses', pauses: [{ sinceMs: NOW_MS, untilMs: null, reason: '', label: null }] };
  };
  const pause = async (until: string) => {
    const query = { all: 'true', until };
    const { status, headers } = await dispatchRequest(context, 'http', operationOf('pause'), {
      ...NO_BODY,
      name: '',
      query,
    });
    return [status, headers['Carillon-Warning']];
  };

  const withTimeOfDay = await pause(TIME);
  const withDuration = await pause('2h');

  const warning = `until ${TIME} is interpreted in UTC, the cluster time zone; some of these jobs use Asia/Kathmandu`;
  assert.deepEqual(
    [withTimeOfDay, withDuration],
    [
      [200, warning],
      [200, undefined],
    ],
  );
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as tick } from 'node:timers/promises';
import { Gatherer } from '../../src/client/gatherer.ts';
import { VirtualClock } from '../base/virtual-clock.ts';

const CALLS = Array.from({ length: 9 }, (_, index) => index);
const CALLS_PER_REQUEST = 3;

/** More calls arrive while each request is in flight. The backlog is full once, for `refused` and the rest of its request. */
async function acceptedOrder(refused: number): Promise<readonly number[]> {
  const clock = new VirtualClock();
  const [remaining, accepted] = [[...CALLS], [] as number[]];
  let hasRefused = false;
  const callMore = (): void => {
    for (const payload of remaining.splice(0, CALLS_PER_REQUEST))
      void gatherer.add('mail', JSON.stringify({ payload }));
  };
  const gatherer = new Gatherer({
    async send({ body = '' }) {
      callMore();
      const { runs } = JSON.parse(body) as { runs: { payload: number }[] };
      const outcomes = runs.map(({ payload }) =>
        hasRefused || payload < refused ? { id: String(accepted.push(payload)) } : { problem: { code: 'overloaded' } },
      );
      hasRefused ||= outcomes.some((outcome) => 'problem' in outcome);
      return { status: 202, header: () => undefined, text: JSON.stringify({ runs: outcomes }) };
    },
    retryPolicy: () => ({ wait: (error) => Promise.reject(error) }),
    requireLevel: async () => {},
    startAlone: () => assert.fail('a run was sent individually'),
    signal: new AbortController().signal,
    note: () => {},
    clock,
  });
  callMore();
  for (let turn = 0; turn < 100 && accepted.length < CALLS.length; turn += 1) {
    await tick();
    clock.runNext();
  }
  return accepted;
}

test('runs are accepted in call order, whichever request is refused for backpressure', async () => {
  for (const refused of CALLS) assert.deepEqual(await acceptedOrder(refused), CALLS);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { FoundRuns } from '../../../src/api/selection/schemas.ts';
import { HeldAttempts } from '../held-attempts.ts';
import { at } from '../http-transport.ts';

const PHASES = ['delayed', 'retrying', 'running', 'waiting'];

test('a bulk cancellation ends a run in each active phase, and none of them starts later', async () => {
  const { fixture, attempts } = new HeldAttempts();
  const enqueue = (...runs: object[]) => fixture.call('POST', '/v1/jobs/mail/runs', { runs });
  const phases = async (): Promise<unknown[]> =>
    ((await fixture.call('GET', '/v1/runs/find?job=mail')) as FoundRuns).items.map(({ phase }) => phase).sort();
  await fixture.cluster.start();
  await fixture.call('POST', '/v1/jobs', {
    name: 'mail',
    schedule: '@manually',
    command: 'cat',
    targets: 1,
    retries: 1,
    retry: { delay: '10s' },
  });
  await enqueue({});
  await fixture.until(() => attempts.length === 1);
  attempts[0]?.end('failed');
  await enqueue({ concurrency_key: 'k' }, { concurrency_key: 'k' }, { delay: '10s' });
  await fixture.runFor(1_000);
  assert.deepEqual(await phases(), PHASES);

  const response = await fixture.call('POST', '/v1/runs/cancel?job=mail&phase=active');
  await fixture.runFor(15_000);

  assert.equal(at(response, 'changed'), PHASES.length);
  assert.equal(attempts.length, 2, 'a cancelled run has started');
  assert.deepEqual(
    await phases(),
    PHASES.map(() => 'cancelled'),
  );
});

/**
 * Ordering, payload delivery, retries, cancellation and dependent jobs must work the same however a run was created.
 * One scenario checks this across run sources, executors, payload sizes and numbers of target nodes.
 */
import assert from 'node:assert/strict';
import { bySize } from '../../helpers/size.ts';
import { test } from '../../helpers/slow.ts';
import { HeldAttempts, NODES } from '../held-attempts.ts';
import { at } from '../http-transport.ts';
import { noise } from '../webhook-job.ts';
import { SOURCES, type Source } from './run-sources.ts';

/** A minimal `executor_config` for each executor. Attempts are simulated, so these hosts are never contacted. */
const EXECUTORS = {
  shell: { command: 'cat' },
  function: { module: 'mail.mjs' },
  worker: {},
  http: { method: 'POST', url: 'http://mail.invalid/' },
  nats: { url: 'nats://mail.invalid', subject: 'out' },
};
const PAYLOAD_BYTES = [0, 100, 64 * 1024 + 1, 1024 * 1024];
const TARGETS = [1, 2, 'all'] as const;
const IS_EXHAUSTIVE = bySize({ quick: false, all: false, long: true });

for (const [row, [name, source]] of Object.entries(SOURCES).entries())
  for (const [column, [executor, executor_config]] of Object.entries(EXECUTORS).entries())
    for (const bytes of source.hasNoPayload ? [0] : roundRobin(PAYLOAD_BYTES, row + column))
      for (const targets of roundRobin(TARGETS, row + column))
        test(`the run guarantees hold for ${name}, ${executor}, ${bytes} bytes, targets ${targets}`, {
          slow: column !== row,
        }, async () => {
          const harness = await clusterWith({ ...source.job, executor, executor_config, targets });
          await checkGuarantees(harness, source, bytes, targets === 'all' ? NODES : targets);
        });

/** Picks one value per turn to keep the test matrix small. With `--long`, returns all values. */
function roundRobin<Value>(values: readonly Value[], turn: number): readonly Value[] {
  return values.filter((_, position) => IS_EXHAUSTIVE || position === turn % values.length);
}

/**
 * Creates four runs. The first fails and is retried manually, the second is cancelled while waiting, the third succeeds,
 * and the fourth is cancelled while running. Only the first and third get a full-size payload.
 */
async function checkGuarantees(harness: HeldAttempts, source: Source, bytes: number, nodeCount: number): Promise<void> {
  const { fixture } = harness;
  const payloads = [0, 1, 2, 3].map((position) =>
    payloadOf(position, position % 2 === 0 ? bytes : Math.min(bytes, 100)),
  );
  const retainedFailures = async () =>
    (at(await fixture.call('GET', '/v1/queues/mail/failures'), 'items') as { run: string }[]).map(({ run }) => run);
  await source.create(harness, payloads);
  const [failing = '', waiting = '', succeeding = '', running = ''] = harness.runs().slice(-4);

  await fixture.call('POST', `/v1/runs/${waiting}/stop`);
  await harness.finish(failing, 'failed');
  await harness.finish(succeeding, 'succeeded');
  await fixture.until(() => harness.running().length === nodeCount, 20_000);
  await fixture.call('POST', `/v1/runs/${running}/stop`);
  const beforeRetry = await retainedFailures();
  await fixture.call('POST', `/v1/queues/mail/failures/retry?run=${failing}`);
  const retry = String(at(await fixture.call('GET', `/v1/runs/${failing}`), 'retried_as'));
  await harness.finish(retry, 'succeeded');
  await fixture.runFor(200);

  const onEachNode = (run: string, payload: number, outcome: string) =>
    Array.from({ length: nodeCount }, () => ({ run, payload: bytes === 0 ? 0 : payload, outcome }));
  assert.deepEqual(
    harness.attempts.map(({ run, payload, outcome }) => ({ run, payload: payloads.indexOf(payload), outcome })),
    [
      ...onEachNode(failing, 0, 'failed'),
      ...onEachNode(failing, 0, 'failed'),
      ...onEachNode(succeeding, 2, 'succeeded'),
      ...onEachNode(running, 3, 'cancelled'),
      ...onEachNode(retry, 0, 'succeeded'),
    ],
  );
  assert.equal(new Set(harness.attempts.slice(-nodeCount).map(({ node }) => node)).size, nodeCount);
  assert.deepEqual(
    (await fixture.summaries([failing, waiting, succeeding, running, retry])).map(({ state }) => state),
    ['failed', 'cancelled', 'succeeded', 'cancelled', 'succeeded'],
  );
  assert.deepEqual(
    { beforeRetry, afterRetry: await retainedFailures() },
    { beforeRetry: source.keepsOnlyPayloads && bytes === 0 ? [] : [failing], afterRetry: [] },
  );
  assert.deepEqual(
    harness.otherTasks.filter(({ job }) => job === 'child').map(({ parents }) => parents?.[0]?.run),
    [succeeding, retry],
  );
  assert.ok(fixture.cluster.replica.check());
}

/** A concurrency limit lets `mail` execute one run at a time, so that the order of its waiting runs is observable. */
async function clusterWith(mailFields: Readonly<Record<string, unknown>>): Promise<HeldAttempts> {
  const harness = new HeldAttempts();
  const { fixture } = harness;
  const put = (job: object) => fixture.call('POST', '/v1/jobs', { schedule: '@manually', ...job });
  await fixture.cluster.start();
  await fixture.call('PUT', '/v1/limits/one?units=1');
  await put({ name: 'upstream', command: 'true', targets: 1 });
  await put({ name: 'mail', limits: { one: 1 }, retries: 1, retry: { delay: '100ms' }, ...mailFields });
  await put({ name: 'child', command: 'true', targets: 1, parent_job: 'mail' });
  if (mailFields['executor'] === 'worker') harness.startWorkers();
  await fixture.runFor(1_000);
  return harness;
}

/** Returns JSON of exactly `bytes` bytes. Random padding makes the largest payload span several log entries after gzip. */
function payloadOf(position: number, bytes: number): string {
  if (bytes === 0) return '';
  const json = (padding: string): string => JSON.stringify({ position, text: 'é "$HOME" \\ {{.Job}}\n', padding });
  const paddingBytes = bytes - Buffer.byteLength(json(''));
  return json(noise(Math.min(paddingBytes, 200_000)).padEnd(paddingBytes, '.'));
}

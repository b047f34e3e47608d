/** The current build behaves like the latest release. See README.md. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bySize } from '../helpers/size.ts';
import { compareMetrics } from './metrics.ts';
import { CI_SEEDS, runSequence, scenarioOf, startServers } from './run-sequence.ts';
import { both } from './server.ts';

const REQUIRED_FEATURES = {
  schedules: ['schedule run succeeded', 'fire skipped overlap', 'fire skipped paused', 'blocked by overlap', 'preview'],
  triggers: ['hand run succeeded', 'parent run succeeded', 'backfill run succeeded', 'event run succeeded'],
  queues: ['idle worker', 'overtaking by priority', 'blocked by limit', 'blocked by time', 'delay ended', 'purge'],
  keys: ['deduplication', 'run updated by key', 'blocked by concurrency_key'],
  batches: ['follow-up'],
  workflows: [
    'join',
    'workflow succeeded',
    'workflow failed',
    'workflow cancelled',
    'workflow retried',
    'step upstream-failed',
  ],
  edits: ['edit with active runs', 'blocked by paused', 'blocked by disabled'],
  retries: ['second attempt', 'blocked by backoff', 'hand run failed', 'failure retried'],
  cancellation: ['hand run cancelled', 'attempt cancelled'],
  idempotency: ['idempotent repeat', 'status 422'],
  nats: ['message 200', 'message repeated', 'message 422', 'NATS API 200', 'NATS API 404', 'NATS API 422'],
  refusals: ['status 400', 'status 404', 'status 409', 'status 429'],
};

const replaySeeds = process.env['DIFFERENTIAL_SEED']?.split(',').map(Number);
const long = Array.from({ length: 40 }, (_, index) => index + 1);
const seeds = replaySeeds ?? bySize({ quick: CI_SEEDS, all: CI_SEEDS, long });

test('the current build behaves like the latest release', { concurrency: CI_SEEDS.length }, async (context) => {
  const servers = await startServers();
  context.after(() => both(servers, (server) => server.stop()));
  const results: ReadonlySet<string>[] = [];

  await Promise.all(
    seeds.map((seed) =>
      context.test(`seed ${seed} (${scenarioOf(seed).name})`, async () => {
        results.push(await runSequence(servers, seed));
      }),
    ),
  );

  // A failed sequence has failed the test already.
  if (results.length < seeds.length) return;
  await context.test('every metric series of the release still exists', () => compareMetrics(servers));
  if (replaySeeds !== undefined) return;
  const missing = Object.values(REQUIRED_FEATURES)
    .flat()
    .filter((feature) => !results.some((reached) => reached.has(feature)));
  assert.deepEqual(missing, [], `no sequence reached: ${missing.join(', ')}`);
});

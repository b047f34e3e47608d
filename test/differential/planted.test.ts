/** Mutation tests: CI's differential sequences must detect each bug that is injected into a copy of the current build. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { buildMutant, type SourceChange } from '../helpers/mutant-build.ts';
import { compareMetrics } from './metrics.ts';
import { CI_SEEDS, runSequence, scenarioOf, startServers } from './run-sequence.ts';
import { DifferenceError } from './sequence.ts';
import { both } from './server.ts';

interface Mutation extends SourceChange {
  readonly title: string;
  readonly scenario: string;
  /** The difference that must be reported. */
  readonly symptom: RegExp;
}

const MUTATIONS: readonly Mutation[] = [
  {
    title: 'priorities are ignored',
    scenario: 'queue',
    file: 'scheduler/leader/cache/priorities.js',
    from: /fromMs - priority \*/,
    to: 'fromMs - 0 *',
    symptom: /^work\.run:/m,
  },
  {
    title: 'an update by key keeps the old payload',
    scenario: 'queue',
    file: 'jobs/runs/merge-overrides.js',
    from: /\.\.\.update,/,
    to: '...update, ...(waiting.payload && { payload: waiting.payload }),',
    symptom: /\.payload(_preview)?:/,
  },
  {
    title: 'a run gets one retry too few',
    scenario: 'queue',
    file: 'jobs/runs/retry.js',
    from: /attempt > retries/,
    to: 'attempt >= retries',
    symptom: /\.again:|\.state: released "running", current "failed"/,
  },
  {
    title: "a handler does not receive its workflow run's inputs",
    scenario: 'workflow',
    file: 'api/workers/handlers.js',
    from: /inputs: workflow\.inputs/,
    to: 'inputs: {}',
    symptom: /^work\.workflow\.inputs:/m,
  },
  {
    title: 'scheduled runs ignore the overlap policy',
    scenario: 'schedule',
    file: 'jobs/job.js',
    from: /function forbidsOverlap\(.*\) \{/,
    to: '$& return false;',
    symptom: /overlap|\.waiting_since: released null/,
  },
];

for (const mutation of MUTATIONS) {
  test(`the differential test detects that ${mutation.title}`, async (context) => {
    const servers = await startServers(join(await buildMutant(mutation), 'main.js'));
    context.after(() => both(servers, (server) => server.stop()));
    const seeds = CI_SEEDS.filter((seed) => scenarioOf(seed).name === mutation.scenario);

    const run = async (): Promise<void> => {
      for (const seed of seeds) await runSequence(servers, seed);
    };

    await assert.rejects(run, ({ message, cause }: Error) => {
      assert.ok(cause instanceof DifferenceError, message);
      assert.match(cause.message, mutation.symptom);
      assert.match(message, /^seed (\d+) .*, step \d+:.*DIFFERENTIAL_SEED=\1 /s);
      context.diagnostic(message.split('\n', 2).join(' '));
      return true;
    });
  });
}

test('the differential test detects a lost metric series', async (context) => {
  const mutation = {
    file: 'store/system-disk-space.js',
    from: /this\.#published\.has\(part\)\)\s+this\.#metrics/,
    to: 'false) this.#metrics',
  };
  const servers = await startServers(join(await buildMutant(mutation), 'main.js'));
  context.after(() => both(servers, (server) => server.stop()));

  await assert.rejects(compareMetrics(servers), /carillon_data_bytes\{part="state"\} is missing/);
});

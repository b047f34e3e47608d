/**
 * A worker behind a proxy that answers some requests itself. In the worker protocol, `place` identifies the worker's
 * server, and `again` marks an attempt that is retried if it is lost.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { problem } from '../../../src/api/problem.ts';
import type { WrittenWorkerCall } from '../../../src/api/workers/definitions.ts';
import { pauseOn } from '../../../src/base/clock.ts';
import type { Client } from '../../../src/client/client.ts';
import { workerPort } from '../../../src/client/work/client-port.ts';
import { Worker } from '../../../src/client/worker.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { TASK } from './task.ts';

const MAIL_TASK = { ...TASK, job: 'mail', input: 1 };

/** The attempt ends during an outage of two seconds, in which every request gets this response. */
async function runDuringOutage(status: number, text: string) {
  const clock = new VirtualClock();
  const startMs = clock.monotonic();
  const results: unknown[] = [];
  const warnings: string[] = [];
  const header = () => undefined;
  const call: Client['call'] = async ({ body = '' }) => {
    await pauseOn(clock, 200);
    const { place, runs = [] }: WrittenWorkerCall = JSON.parse(body);
    if (place !== null && clock.monotonic() - startMs < 2_000) return { status, text, header };
    const finishedRuns = runs.filter((run) => run.ended);
    results.push(...finishedRuns.map(({ result }) => result));
    const done = finishedRuns.map(({ execution }) => execution);
    const response = { place: 's.1', start: place === null ? [MAIL_TASK] : [], stop: [], done, valid_ms: 15_000 };
    return { status: 200, text: JSON.stringify(response), header };
  };
  const client = { url: 'http://proxy', names: { url: 'url', token: '' }, call } as Client;
  const port = workerPort(
    client,
    () => {},
    (warning) => void warnings.push(warning),
  );
  let hasStopped = false;
  new Worker({ ...port, clock }, 'mail', () => 'sent', {}).ended.catch(() => {
    hasStopped = true;
  });
  for (let ms = 0; ms < 4_000; ms += 100) {
    clock.advance(100);
    await turn();
  }
  return { results, warnings, hasStopped };
}

for (const [status, text, warningCount] of [
  [404, '404 page not found', 1],
  [521, '<html>Web server is down</html>', 0],
  [302, '', 1],
  [401, '{"code":401,"detail":[],"errors":null}', 1],
  [403, '{"code":"forbidden"}', 1],
  [408, JSON.stringify(problem('invalid', 'the request expired', { status: 408 }).body), 0],
  [200, '{"maintenance":true}', 0],
] as const) {
  test(`a worker survives HTTP status ${status} from a proxy, and delivers its result afterwards`, async () => {
    const { results, warnings, hasStopped } = await runDuringOutage(status, text);

    assert.deepEqual([hasStopped, results, warnings.length], [false, ['sent'], warningCount]);
  });
}

test("a worker omits a result that exceeds a proxy's body limit, and continues", async () => {
  const { results, hasStopped } = await runDuringOutage(413, 'Request Entity Too Large');

  assert.deepEqual([hasStopped, results], [false, [undefined]]);
});

test('a worker stops if a rejection comes from Carillon rather than from a proxy', async () => {
  const { hasStopped } = await runDuringOutage(403, JSON.stringify(problem('forbidden', 'not a runner').body));

  assert.equal(hasStopped, true);
});

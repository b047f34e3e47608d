/** A run that is refused for backpressure is not overtaken by later runs of its request, on a real server. */
import assert from 'node:assert/strict';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

async function start(fields: object) {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  const call = async (method: string, url: string, body?: unknown, headers: Record<string, string> = {}) =>
    (await cluster.send([{ method, url, body, headers }]))[0]?.json;
  await call('PUT', '/v1/queues/mail', fields);
  const backend = cluster.server.running?.backend ?? assert.fail();
  const submit = backend.submit.bind(backend);
  /** Cancels the first ten runs of the next list as soon as its first log entry is applied. */
  const makeRoomAfterFirstPart = (): void => {
    backend.submit = async (...args) => {
      backend.submit = submit;
      const result = await submit(...args);
      for (const outcome of result.type === 'runs' ? result.runs.slice(0, 10) : []) {
        const run = outcome.type === 'run' ? outcome.run.id : assert.fail();
        await submit({ requestId: run, bodyHash: '', intent: { type: 'stop-run', run } });
      }
      return result;
    };
  };
  /** Makes large payloads lack a part, as they do when their job had no room for it. */
  const dropPayloadParts = (): void => {
    backend.submit = (submission, ...rest) =>
      submit(JSON.parse(JSON.stringify(submission).replaceAll('"staged":0', '"staged":1')), ...rest);
  };
  return { call, makeRoomAfterFirstPart, dropPayloadParts };
}

const codesOf = (json: unknown) => (at(json, 'runs') as unknown[]).map((run) => at(run, 'problem.code') ?? 'stored');

for (const url of ['/v1/jobs/mail/runs', '/v1/queues/mail/runs'])
  for (const run of [{ concurrency_key: 'a' }, {}])
    test(`${url} keeps runs like ${JSON.stringify(run)} in order if a full backlog gets room between log entries`, {
      slow: true,
    }, async () => {
      const { call, makeRoomAfterFirstPart } = await start({ max_backlog: 150 });
      const duplicate = { ...run, key: 'once' };
      const independent = [duplicate, { concurrency_key: 'b' }, { delay: '1h' }];
      const runs = [...Array(149).fill(run), duplicate, ...Array(260).fill(run), ...independent];
      const send = async () => codesOf(await call('POST', url, { runs }, { 'idempotency-key': 'list' }));
      makeRoomAfterFirstPart();

      const [first, repeated] = [await send(), await send()];

      assert.deepEqual(
        first,
        runs.map((_, index) => (index < 150 || index >= 410 ? 'stored' : 'overloaded')),
      );
      assert.deepEqual(repeated, first);
    });

test('a large payload that finds no room holds up only the later runs of its concurrency key', async () => {
  const { call, dropPayloadParts } = await start({});
  const large = { payload: 'x'.repeat(70_000) };
  dropPayloadParts();
  const runs = [{ ...large, concurrency_key: 'a' }, large, { concurrency_key: 'a' }, { concurrency_key: 'b' }, {}];

  const json = await call('POST', '/v1/queues/mail/runs', { runs });

  assert.deepEqual(codesOf(json), ['overloaded', 'overloaded', 'overloaded', 'stored', 'stored']);
});

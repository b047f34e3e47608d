/** Types, policies and slots in the TypeScript library, against a real node. */
// biome-ignore-all lint/suspicious/noThenProperty: the API's field
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { createClient, runType } from '../../src/client/connect.ts';
import { startDevNode, until } from '../helpers/dev-node.ts';
import { startNatsServer } from '../helpers/nats-server.ts';

const nats = await startNatsServer();
after(() => nats.stop());
const node = await startDevNode({ args: ['--nats-url', nats.url] });

for (const [transport, url] of Object.entries({ http: node.url, nats: nats.url })) {
  const notes: string[] = [];
  const carillon = createClient(url, { note: (text) => notes.push(text) });
  after(() => carillon.close({ timeout: 0 }));

  test(`over ${transport}, a pool handles its types, a batch gets its follow-up, and other runs wait`, async () => {
    const queue = await carillon.queue(`media-${transport}`);
    const media = queue.types({
      thumbnail: { handler: (id: number) => id + 1 },
      transcode: runType<string>(),
      summary: runType<string>({ attempt_timeout: 60_000, headers: { tenant: 'a' } }),
    });
    await Promise.all([media.transcode.enqueue('waits'), queue.enqueue('untyped')]);
    const summary = new Promise((resolve) => {
      const entry = media.queueHandler({
        types: ['thumbnail', 'summary'],
        handlers: { summary: (text, { batch, headers }) => resolve([text, batch?.succeeded, headers]) },
      });
      carillon.workMany([entry]);
    });

    await media.enqueueMany([{ type: 'thumbnail', payload: 1 }], {
      then: media.summary.followUp('done', { only_if: 'succeeded' }),
    });

    assert.deepEqual([await summary, await media.thumbnail.run(2)], [['done', 1, { tenant: 'a' }], 3]);
    assert.equal((await queue.counts()).waiting, 2);
    assert.equal((await carillon.runs({ job: queue.name, type: 'thumbnail' }).count()).count, 2);
  });

  test(`over ${transport}, an exact delay replaces the type's backoff, and a snooze is no used retry`, async () => {
    const seen: unknown[] = [];
    const queue = await carillon.queue(`flaky-${transport}`);
    const typed = queue.types({ flaky: runType<null>({ retries: 1, retry: { delay: 3_600_000, jitter: 0.1 } }) });
    typed.work({
      handlers: {
        flaky(_payload, { attempt, retriesUsed, enqueuedAt, snooze, fail }) {
          seen.push(retriesUsed);
          if (attempt === 1) snooze(1);
          return attempt === 2 ? fail('busy', { retry: 1, exact: true }) : enqueuedAt;
        },
      },
    });

    const id = await typed.flaky.enqueue(null, { start_within: 600_000 });
    const enqueuedAt = await typed.flaky.result(id, { timeout: '30s' });

    assert.deepEqual(seen, [0, 0, 1]);
    assert.equal(Date.parse(String(enqueuedAt)), Date.parse((await carillon.call('run-get', { id })).created_at));
  });

  test(`over ${transport}, setSlots starts more attempts, and after a decrease none starts until there is room`, async () => {
    const queue = await carillon.queue(`slots-${transport}`);
    const running: (() => void)[] = [];
    const othersAtStart: number[] = [];
    const handler = () => {
      othersAtStart.push(running.length);
      return new Promise<void>((resolve) => running.push(resolve));
    };
    const started = (count: number) => until(`${count} have started`, async () => othersAtStart[count - 1]);
    const worker = carillon.workMany([{ queue, handler }]);
    const ids = await queue.enqueueMany([1, 2, 3, 4].map((payload) => ({ payload })));
    await started(1);

    await worker.setSlots(3);
    await started(3);
    await worker.setSlots(1);
    for (const id of ids.slice(0, 3)) {
      running.shift()?.();
      await queue.result(id);
    }
    await started(4);

    assert.deepEqual(othersAtStart, [0, 1, 2, 0]);
  });

  test(`over ${transport}, the server's refusals reach the application, and a handler's warning reaches it once`, async () => {
    const queue = await carillon.queue(`warned-${transport}`);
    queue.work((_payload, { attempt, progress }) => progress(String(attempt) as unknown as number));
    notes.length = 0;

    await assert.rejects(queue.enqueue(1, { priority: 10 }), { code: 'invalid' });
    await assert.rejects(queue.enqueue(1, { delay: '3M' }), { code: 'invalid', message: /has a capital M/ });
    for (const payload of [1, 2]) await queue.run(payload);

    assert.equal(notes.length, 1, notes.join('\n'));
    assert.match(notes.join('\n'), /^a handler of warned-\w+: progress\(/);
  });
}

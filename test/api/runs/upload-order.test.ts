/** Requests that arrive while an earlier payload of their job is being compressed. */
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { UploadOrder } from '../../../src/api/runs/upload-order.ts';
import { pause } from '../../../src/base/system-clock.ts';
import { MINUTE_MS } from '../../scheduler/machine.ts';
import { FUNCTION, inputOf, webhookFixture } from '../webhook-job.ts';

const LARGE = `["${'x'.repeat(70_000)}"]`;
/** Far more than a request needs. */
const COMPRESSION_TURNS = 200;

/** Delivers a large payload, calls `send` during its compression, and returns the delivery's run ID. */
async function duringCompression(hook: ReturnType<typeof webhookFixture>, send: () => Promise<unknown>) {
  const events = new EventEmitter();
  const gzip = async (text: string): Promise<Buffer> => {
    events.emit('started');
    for (let turn = 0; turn < COMPRESSION_TURNS; turn += 1) await pause();
    return gzipSync(text);
  };
  Object.assign(hook.context, { compression: { gzip, order: new UploadOrder() } });
  const [, { run }] = await Promise.all([once(events, 'started').then(send), hook.deliver(LARGE)]);
  return run;
}

for (const [gatherPayloads, expected] of [
  ['newest', '["later"]'],
  ['all', '[["x"],["later"]]'],
] as const)
  test(`a small webhook delivery does not overtake a large one, with gather_payloads: ${gatherPayloads}`, async () => {
    const hook = webhookFixture({ ...FUNCTION, gatherMs: MINUTE_MS, gatherPayloads });

    const run = await duringCompression(hook, () => hook.deliver('["later"]'));

    assert.equal(inputOf(hook.start(run)).replace(/x+/, 'x'), expected);
  });

test('a purge does not overtake an unanswered request with a large payload', async () => {
  const hook = webhookFixture(FUNCTION);
  const { submit } = hook.backend;
  const intents: string[] = [];
  hook.backend.submit = (submission) => {
    intents.push(submission.intent.type);
    return submit(submission);
  };

  await duringCompression(hook, () => hook.call('POST', '/v1/queues/deploy/purge'));

  assert.deepEqual(intents, ['run-job', 'purge-queue']);
});

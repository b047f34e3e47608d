import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { FakeCluster, runHandler } from '../../src/client/testing.ts';
import { warnOfLostContent } from '../../src/client/warnings.ts';
import type { Work } from '../../src/client/work/handler.ts';

const outputOf = async (work: Work): Promise<string> => (await runHandler(work, null)).output;

test('a payload whose content JSON drops causes one warning for each kind, however it is sent', async (t) => {
  const warn = t.mock.method(process, 'emitWarning', () => {});
  const carillon = new FakeCluster().connect();
  const queue = carillon.getQueue('mail');
  queue.work(() => {});

  for (const _time of [1, 2]) {
    await queue.enqueue({ user: Promise.resolve(1) });
    await queue.run([new Map([[1, 2]])]);
    await queue.enqueueMany([{ payload: runInNewContext('new Set([1])') }]);
    await queue.schedule('daily', { schedule: '@daily', payload: new Error('lost') });
    await carillon.call('run', { name: 'mail', payload: /lost/, signal: new AbortController().signal });
  }

  assert.deepEqual(
    warn.mock.calls.map((call) => String(call.arguments[0]).replace(' is sent as {}, without its content', '')),
    [
      'the Promise in payload.user: await it',
      'the Map in payload.0: convert it with Object.fromEntries',
      'the Set in runs.0.payload: convert it to an array',
      'the Error in schedules.0.payload: convert it to plain data',
      'the RegExp in payload: convert it to plain data',
    ],
  );
});

test('values that JSON keeps cause no warning, and a value without {} is not searched', () => {
  const cyclic: Record<string, unknown> = { toJSON: () => 1 };
  cyclic['self'] = cyclic;
  const map = Object.assign(new Map(), { toJSON: () => [] });
  const kept = [{}, [], '{}', Object.create(null), new (class Empty {})(), new Date(), Buffer.alloc(0), cyclic, map];

  warnOfLostContent(kept, JSON.stringify(kept), 'payload', ({ text }) => assert.fail(text));
  warnOfLostContent(new Map(), '[1]', 'payload', ({ text }) => assert.fail(text));
});

test("a result whose content JSON drops causes a warning in the run's output", async () => {
  assert.match(await outputOf(() => ({ ids: new Set([1]) })), /^carillon: the Set in result\.ids is sent as \{\}/);
});

test("a delay above a day, or with a capital M, causes a warning in the run's output", async () => {
  assert.match(await outputOf((_, { snooze }) => snooze('3d')), /^carillon: .*(24h|one day)/);
  assert.match(await outputOf((_, { fail }) => fail('busy', { retry: 1e9 })), /^carillon: .*(24h|one day)/);
  assert.match(await outputOf((_, { snooze }) => snooze('3M')), /^carillon: 3M .* 3 minutes, not 3 months/);
  assert.equal(await outputOf((_, { snooze }) => snooze('1d')), '');
});

test('progress of the wrong type, or with a long text, causes one warning', async () => {
  const output = await outputOf((_, { progress }) => {
    progress(0 / 0, 'fine');
    for (const _time of [1, 2]) progress({ stage: 'thumbnails' } as unknown as number);
    progress(1, 'x'.repeat(201));
  });

  assert.match(output, /^carillon: progress\(percent, text\) .* ignores this object\ncarillon: .* 200 characters\n$/);
});

test('dropped output leaves a mark, and a long reason is kept in the output', async () => {
  const reason = 'why '.repeat(500).trim();

  assert.match(await outputOf((_, { log }) => log('x'.repeat(600_000))), /^\ncarillon: earlier output was dropped/);
  assert.ok((await outputOf((_, { fail }) => fail(reason))).includes(reason));
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runHandler } from '../../src/client/testing.ts';
import type { Work } from '../../src/client/work/handler.ts';

const outputOf = async (work: Work): Promise<string> => (await runHandler(work, null)).output;

test("a delay above a day causes a warning in the run's output, and a capital M is refused", async () => {
  assert.match(await outputOf((_, { snooze }) => snooze('3d')), /^carillon: .*(24h|one day)/);
  assert.match(await outputOf((_, { fail }) => fail('busy', { retry: 1e9 })), /^carillon: .*(24h|one day)/);
  assert.match(await outputOf((_, { snooze }) => snooze('3M')), /the delay must be a duration/);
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

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { noteOpenFailures } from '../../../../src/cli/commands/common/open-failures.ts';

test('the note about open failures counts each page once', async () => {
  const pages = {
    first: { groups: [{ value: 'failed', count: 2 }], next: 'second' },
    second: { groups: [{ value: 'failed', count: 3 }], next: null },
  };
  const notes: string[] = [];
  const call = async ({ query }: { query: { cursor?: 'second' } }) => ({
    status: 200,
    text: JSON.stringify(pages[query.cursor ?? 'first']),
  });

  await noteOpenFailures({ client: { call }, where: '', note: (text: string) => notes.push(text) } as never, {
    label: 'team=a',
  });

  assert.match(notes.join(), /to retry 5 open failures/);
});

import assert from 'node:assert/strict';
import { fieldsOf } from '../../../src/cli/commands/job/put-options.ts';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { documentsOf, workflowFixture } from '../workflow-fixture.ts';

test("a client's own `defaults` field is ignored with a warning, but a mistyped year is refused", {
  slow: true,
}, async () => {
  const { call } = await workflowFixture({ old: {}, adopted: { defaults: 2027 } });
  const save = (name: string, fields: object) => call('POST', '/v1/jobs', documentsOf({ [name]: fields })[0]);

  for (const fields of [
    { defaults: { region: 'eu' } },
    { Defaults: [2027] },
    { defaults: true },
    ...['prod', 'eu-2', 'prod-2027', '', 1].map((defaults) => ({ defaults })),
  ])
    for (const [name, year] of Object.entries({ old: undefined, adopted: 2027 })) {
      const { status, json } = await save(name, fields);

      assert.deepEqual(
        [status, at(json, 'defaults'), at(json, 'warnings')],
        [201, year, ['unknown fields were ignored: defaults']],
      );
    }
  for (const defaults of [2072, '2O27', '2028', 20277, 227])
    assert.equal((await save('old', { defaults })).status, 400);
});

test('the flag --defaults refuses a word, which a server would ignore', () => {
  assert.throws(() => fieldsOf({ defaults: 'latest' }), /--defaults latest: allowed: 2026 or 2027/);
  assert.equal(Number(fieldsOf({ defaults: '2027' })['defaults']), 2027);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readWarnings, type Warning, warningHeader } from '../../src/jobs/warning.ts';

function roundTrip(warnings: readonly Warning[]) {
  const headers = warningHeader(warnings);
  return readWarnings((name) => headers[name]);
}

test('each part of the warning header keeps its reason', () => {
  const avoidable = { message: 'größer: 50%41', reason: 'not-as-scheduled', effectLength: 6 } as const;

  const read = roundTrip(['a; b', { message: 'c; d', reason: 'field-not-stored' }, avoidable]);

  assert.deepEqual(read, [
    { message: 'a' },
    { message: 'b' },
    { message: 'c', reason: 'field-not-stored' },
    { message: 'd', reason: 'field-not-stored' },
    avoidable,
  ]);
});

test('warnings without reasons need one header, and an unknown reason is ignored', () => {
  assert.deepEqual(warningHeader(['50% full']), { 'Carillon-Warning': '50% full' });
  assert.deepEqual(roundTrip(['50% full', '\ud800']), [{ message: '50% full' }, { message: '\ufffd' }]);
  assert.deepEqual(
    readWarnings(() => 'newer'),
    [{ message: 'newer' }],
  );
});

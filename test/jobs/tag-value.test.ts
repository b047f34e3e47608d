import assert from 'node:assert/strict';
import { test } from 'node:test';
import { matchesSelector, validateSelector } from '../../src/jobs/placement/placement.ts';

test('a job asks for a value of a tag, for one of several, or for none of them', () => {
  const table: readonly (readonly [wanted: string, matching: readonly string[], others: readonly string[]])[] = [
    ['web', ['web'], ['db', '']],
    ['web|db', ['web', 'db'], ['mail', 'we', '']],
    ['!web', ['db', 'mail', ''], ['web']],
    ['!web|db', ['mail', ''], ['web', 'db']],
    ['', [''], ['web']],
  ];

  for (const [wanted, matching, others] of table) {
    for (const value of matching) assert.equal(matchesSelector(value, wanted), true, `${value} for ${wanted}`);
    for (const value of others) assert.equal(matchesSelector(value, wanted), false, `${value} for ${wanted}`);
  }
});

test('a node without the tag has none of its values', () => {
  assert.equal(matchesSelector(undefined, 'web'), false);
  assert.equal(matchesSelector(undefined, 'web|db'), false);
  assert.equal(matchesSelector(undefined, '!web'), true);
});

test('a node whose value is the whole text matches, whatever stands in it', () => {
  for (const value of ['web|db', '!web', 'web||db', '!']) assert.equal(matchesSelector(value, value), true);
});

test('a value that can mean nothing is a fault that names the tag and says what is allowed', () => {
  for (const value of ['', 'web', 'web|db', '!web', '!web|db', 'a!b'])
    assert.equal(validateSelector('role', value), null);
  for (const value of ['!', '|', 'web|', '|web', 'web||db', '!web|', '!!web', 'web|!db', '!web|!db']) {
    const fault = validateSelector('role', value);

    assert.deepEqual([fault?.field, fault?.value], ['tags.role', value], value);
    assert.match(fault?.allowed ?? '', /!<value>/);
  }
});

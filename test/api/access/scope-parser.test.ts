import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readScope, writeScope } from '../../../src/api/access/scope-parser.ts';
import type { Json } from '../../../src/jobs/job.ts';
import { isSubjectWithin } from '../../../src/jobs/subjects.ts';

function read(fields: Record<string, Json>) {
  const invalidFields: string[] = [];
  const scope = readScope(fields, (field) => void invalidFields.push(field));
  return invalidFields.length > 0 ? invalidFields : writeScope(scope ?? {});
}

test("a token's `limits` and `subjects` accept a list or a comma-separated string, and `none` means an empty list", () => {
  assert.deepEqual(read({ limits: 'db-*, mail', subjects: ['orders.>', '*.paid'], max_waiting: '1000' }), {
    limits: ['db-*', 'mail'],
    subjects: ['orders.>', '*.paid'],
    max_waiting: 1000,
  });
  for (const none of ['none', ['none'], []])
    assert.deepEqual(read({ limits: none, subjects: none }), { limits: [], subjects: [] });
});

test('a token scope with invalid `limits`, `subjects` or `max_waiting` is rejected', () => {
  const invalid: Record<string, Json[]> = {
    limits: ['DB', 'none,db', [''], {}, 1, false],
    subjects: ['orders.>.paid', 'orders*', 'a..b', 'a b', {}],
    max_waiting: [0, -1, 1.5, 1e10, '1k', [1], true],
  };

  for (const [field, values] of Object.entries(invalid))
    for (const value of values) assert.deepEqual(read({ [field]: value }), [field], JSON.stringify(value));
});

test('a NATS subject is within a scope pattern if and only if the pattern matches every message that the subject matches', () => {
  const sequences = (tokens: string[], length: number): string[][] =>
    length === 0
      ? [[]]
      : [[], ...sequences(tokens, length - 1).flatMap((rest) => tokens.map((word) => [word, ...rest]))];
  const patterns = sequences(['a', 'b', '*', '>'], 3)
    .filter((tokens) => tokens.length > 0 && !tokens.slice(0, -1).includes('>'))
    .map((tokens) => tokens.join('.'));
  const messages = sequences(['a', 'b', 'c'], 4).map((tokens) => tokens.join('.'));
  const matchingMessages = (pattern: string): string[] => {
    const regex = new RegExp(`^${pattern.replaceAll('.', '\\.').replaceAll('*', '[^.]+').replace('>', '.+')}$`);
    return messages.filter((message) => regex.test(message));
  };

  for (const pattern of patterns) {
    const allowed = new Set(matchingMessages(pattern));
    for (const subject of patterns) {
      const isWithin = matchingMessages(subject).every((message) => allowed.has(message));
      assert.equal(isSubjectWithin(subject, pattern), isWithin, `${subject} in ${pattern}`);
    }
  }
});

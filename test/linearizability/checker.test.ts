import assert from 'node:assert/strict';
import { test } from 'node:test';
import { randomInteger, seededRandom } from '../../src/base/random.ts';
import { fc } from '../helpers/seed.ts';
import { isLinearizableByBruteForce } from './brute-force.ts';
import { checkLinearizability } from './checker.ts';
import { History, type Operation, type Result, readHistory, writeHistory } from './history.ts';
import { makeHistory } from './history-generator.ts';

/** `12-15 put a`, `12-15 get a`, `12-15 get -`, `12-15 delete`, `12-15 delete -`; `12-?` for an unknown outcome. */
function operation(line: string, index: number): Operation {
  const [times = '', verb = '', word = ''] = line.split(' ');
  const [invoked = '', responded = ''] = times.split('-');
  const isKnown = responded !== '?';
  return {
    client: `c${index}`,
    server: 's1#1',
    key: 'job',
    action: verb === 'put' ? { type: 'put', value: word } : { type: verb === 'get' ? 'get' : 'delete' },
    invokedMs: Number(invoked),
    respondedMs: isKnown ? Number(responded) : Number.POSITIVE_INFINITY,
    result: isKnown ? resultOf(verb, word) : null,
  };
}

function resultOf(verb: string, word: string): Result {
  if (verb === 'put') return { type: 'stored' };
  if (verb === 'get') return { type: 'read', value: word === '-' ? null : word };
  return { type: 'deleted', wasThere: word !== '-' };
}

const HISTORIES: readonly { readonly name: string; readonly good: boolean; readonly lines: readonly string[] }[] = [
  { name: 'no operations', good: true, lines: [] },
  { name: 'a read of the written value', good: true, lines: ['0-1 put a', '2-3 get a'] },
  { name: 'an empty read before a write', good: true, lines: ['0-1 get -', '2-3 put a'] },
  { name: 'a stale read', good: false, lines: ['0-1 put a', '2-3 put b', '4-5 get a'] },
  { name: 'a read that misses an acknowledged write', good: false, lines: ['0-1 put a', '2-3 get -'] },
  { name: 'a lost update', good: false, lines: ['0-1 put a', '2-9 put b', '10-11 get b', '12-13 get a'] },
  { name: 'a read of a value never written', good: false, lines: ['0-1 put a', '2-3 get z'] },
  { name: 'a read from the future', good: false, lines: ['0-1 get a', '2-3 put a'] },
  {
    name: 'two overlapping writes, of which the first wins',
    good: true,
    lines: ['0-9 put a', '0-9 put b', '10-11 get a'],
  },
  {
    name: 'two overlapping writes, of which the second wins',
    good: true,
    lines: ['0-9 put a', '0-9 put b', '10-11 get b'],
  },
  {
    name: 'two readers who saw overlapping writes in different orders',
    good: false,
    lines: ['0-20 put a', '0-20 put b', '1-2 get a', '3-4 get b', '5-6 get a'],
  },
  { name: 'a read during a write sees it', good: true, lines: ['0-9 put a', '1-2 get a', '3-4 get a'] },
  {
    name: 'a read that reverts to the old value during a write',
    good: false,
    lines: ['0-9 put a', '1-2 get a', '3-4 get -'],
  },
  {
    name: 'an unacknowledged write that took effect later',
    good: true,
    lines: ['0-? put a', '1-2 get -', '50-51 get a'],
  },
  {
    name: 'an unacknowledged write that never took effect',
    good: true,
    lines: ['0-? put a', '1-2 put b', '50-51 get b'],
  },
  {
    name: 'an unacknowledged write that took effect twice',
    good: false,
    lines: ['0-? put a', '1-2 get a', '3-4 put b', '5-6 get b', '7-8 get a'],
  },
  { name: 'an unacknowledged write seen before it began', good: false, lines: ['0-1 get a', '2-? put a'] },
  { name: 'a delete of an existing key', good: true, lines: ['0-1 put a', '2-3 delete', '4-5 get -'] },
  { name: 'a deleted value that reappears', good: false, lines: ['0-1 put a', '2-3 delete', '4-5 get a'] },
  { name: 'a delete that found nothing', good: false, lines: ['0-1 put a', '2-3 delete -'] },
  { name: 'two deletes of one write', good: false, lines: ['0-1 put a', '2-9 delete', '2-9 delete'] },
  { name: 'two deletes, one of which found nothing', good: true, lines: ['0-1 put a', '2-9 delete', '2-9 delete -'] },
  { name: 'operations that take no time', good: true, lines: ['1-1 put a', '1-1 get a', '1-1 get -'] },
  { name: 'reads without a response', good: true, lines: ['0-? get a', '1-2 put a', '3-? get a'] },
];

for (const { name, good, lines } of HISTORIES) {
  test(`the checker finds a history ${good ? 'linearizable' : 'not linearizable'}: ${name}`, () => {
    const operations = lines.map(operation);

    const verdict = checkLinearizability(operations);

    assert.equal(verdict.type, good ? 'ok' : 'violation');
    assert.equal(isLinearizableByBruteForce(operations), good);
  });
}

test('a violation reports the key and the first impossible response', () => {
  const bad = ['0-1 put a', '2-3 put b', '4-5 get a', '6-7 put c', '8-9 get c'].map(operation);
  const good = ['0-1 put x', '2-3 get x'].map((line, index) => ({ ...operation(line, index), key: 'another' }));

  const verdict = checkLinearizability([...bad, ...good]);

  assert.ok(verdict.type === 'violation');
  assert.equal(verdict.key, 'job');
  assert.match(verdict.explanation, /^no order explains\n {2}\[4\.0, 5\.0\] c2 at s1#1: get -> a\nafter\n/);
  assert.doesNotMatch(verdict.explanation, /put c/);
});

test('keys are checked independently', () => {
  const lines = ['0-1 put a', '2-3 get -'];
  const operations = lines.map((line, index) => ({ ...operation(line, index), key: `key-${index}` }));

  assert.equal(checkLinearizability(operations).type, 'ok');
});

test('the checker returns `unknown` when its search reaches the work limit', () => {
  const operations = makeHistory(seededRandom(1), {
    clients: 20,
    operationsPerClient: 10,
    keys: 1,
    unknownShare: 0.1,
  });

  assert.equal(checkLinearizability(operations, { workMax: 50 }).type, 'unknown');
});

test('the history of 50 clients of a correct register is linearizable', () => {
  for (let seed = 1; seed <= 20; seed += 1) {
    const shape = { clients: 50, operationsPerClient: 20, keys: 8, unknownShare: 0.02 };

    const verdict = checkLinearizability(makeHistory(seededRandom(seed), shape));

    assert.equal(verdict.type, 'ok', `seed ${seed}: ${JSON.stringify(verdict)}`);
  }
});

test('a single wrong read among 50 clients is detected', () => {
  const shape = { clients: 50, operationsPerClient: 20, keys: 8, unknownShare: 0.02 };
  for (let seed = 1; seed <= 20; seed += 1) {
    const operations = makeHistory(seededRandom(seed), shape);
    const readIndexes = operations.flatMap(({ result }, index) => (result?.type === 'read' ? [index] : []));
    const mutatedIndex = readIndexes[randomInteger(seededRandom(seed), 0, readIndexes.length - 1)];

    const verdict = checkLinearizability(
      operations.map((original, index) =>
        index === mutatedIndex ? { ...original, result: { type: 'read', value: 'never written' } } : original,
      ),
    );

    assert.equal(verdict.type, 'violation', `seed ${seed}`);
  }
});

test('the checker agrees with brute force on valid histories and on histories with one altered response', async () => {
  const seen = { good: 0, bad: 0 };
  const property = fc.property(
    fc.nat(),
    fc.integer({ min: 1, max: 4 }),
    fc.integer({ min: 1, max: 2 }),
    fc.nat(),
    check,
  );
  function check(seed: number, clients: number, operationsPerClient: number, choice: number): void {
    const shape = { clients, operationsPerClient, keys: 1, unknownShare: 0.2 };
    const good = makeHistory(seededRandom(seed), shape);
    assert.equal(checkLinearizability(good).type, 'ok', 'a history from a correct register must be linearizable');
    const values: (string | null)[] = [null, ...good.flatMap(({ action }) => ('value' in action ? action.value : []))];
    const index = choice % good.length;
    const changed = good.map((original, position): Operation => {
      if (position !== index) return original;
      if (original.result?.type === 'read') {
        return { ...original, result: { type: 'read', value: values[choice % values.length] ?? null } };
      }
      return original.result?.type === 'deleted'
        ? { ...original, result: { type: 'deleted', wasThere: !original.result.wasThere } }
        : original;
    });

    const expected = isLinearizableByBruteForce(changed);

    seen[expected ? 'good' : 'bad'] += 1;
    assert.equal(checkLinearizability(changed).type, expected ? 'ok' : 'violation');
  }
  await fc.assert(property, { numRuns: 3_000 });
  assert.ok(seen.good > 100 && seen.bad > 100, JSON.stringify(seen));
});

test('a history round-trips through JSON Lines', () => {
  const operations = makeHistory(seededRandom(7), { clients: 5, operationsPerClient: 10, keys: 2, unknownShare: 0.2 });

  assert.deepEqual(readHistory(writeHistory(operations)), operations);
});

test('unfinished operations have an unknown outcome, and rejected ones are omitted from the history', () => {
  let nowMs = 0;
  const history = new History(() => {
    nowMs += 1;
    return nowMs;
  });
  const request = { client: 'c1', server: 's1#1', key: 'job', action: { type: 'put', value: 'a' } } as const;

  history.end(history.begin(request), { type: 'stored' }, { version: 7 });
  history.refuse(history.begin(request));
  history.begin(request);

  assert.deepEqual(
    history
      .operations()
      .map(({ invokedMs, respondedMs, result, version }) => [invokedMs, respondedMs, result, version]),
    [
      [1, 2, { type: 'stored' }, 7],
      [4, Number.POSITIVE_INFINITY, null, undefined],
    ],
  );
});

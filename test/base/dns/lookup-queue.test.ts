import assert from 'node:assert/strict';
import { HELPERS_MAX, LOOKUPS_MAX, LookupQueue, type Resolve } from '../../../src/base/dns/lookup-queue.ts';
import { test } from '../../helpers/slow.ts';
import { VirtualClock } from '../virtual-clock.ts';

/** Names that start with `dead` never resolve. Others take 10 ms, or 5 s if they start with `slow`. */
function setup({ canFork = true } = {}) {
  const clock = new VirtualClock();
  const answers = new Map<string, string>();
  const counts = { lookups: 0, started: 0, stopped: 0 };
  const resolve: Resolve = ({ name }, answered) => {
    counts.lookups += 1;
    if (!name.startsWith('dead')) clock.after(name.startsWith('slow') ? 5_000 : 10, () => answered({ addresses: [] }));
  };
  const queue = new LookupQueue({
    clock,
    resolveHere: resolve,
    isReserved: (name) => name === 'nats',
    startHelper(gone) {
      counts.started += 1;
      if (!canFork) clock.after(1, gone);
      return { resolve: canFork ? resolve : () => {}, stop: () => void counts.stopped++ };
    },
  });
  const lookUp = (names: readonly string[], waitMs: number): void => {
    for (const name of names) {
      answers.delete(name);
      queue.resolve({ name, options: {} }, (answer) =>
        answers.set(name, 'error' in answer ? answer.error.message : 'ok'),
      );
    }
    clock.advance(waitMs);
  };
  return { lookUp, answers, counts };
}

const deadNames = (length: number): string[] => Array.from({ length }, (_, index) => `dead${index}`);

test('identical lookups are shared but not cached, and quick ones start no helper', () => {
  const { lookUp, counts } = setup();

  lookUp(['a', 'a', 'b', 'b'], 1_000);
  lookUp(['a', ...Array.from({ length: 50 }, (_, index) => `shop${index}`)], 1_000);

  assert.deepEqual(counts, { lookups: 53, started: 0, stopped: 0 });
});

test('a helper takes the lookups behind a slow one, and exits when it is idle', () => {
  const { lookUp, answers, counts } = setup();

  lookUp(['slow', 'shop'], 300);
  assert.deepEqual([...answers], [['shop', 'ok']]);
  lookUp([], 31_000);

  assert.deepEqual(counts, { lookups: 2, started: 1, stopped: 1 });
});

test('a new name resolves behind 500 dead ones', () => {
  const { lookUp, answers } = setup();

  lookUp([...deadNames(500), 'shop'], 2_000);

  assert.deepEqual([...answers], [['shop', 'ok']]);
});

test('at the limits, a reserved name still resolves, and others are refused or time out', { slow: true }, () => {
  const { lookUp, answers, counts } = setup();
  lookUp(deadNames(LOOKUPS_MAX), 10_000);

  lookUp(['nats', 'shop'], 300);

  assert.deepEqual([answers.get('nats'), counts.started], ['ok', HELPERS_MAX + 1]);
  assert.match(answers.get('shop') ?? '', /was refused/);
  lookUp([], 120_000);
  assert.equal([...answers.values()].filter((text) => text.endsWith('timed out')).length, LOOKUPS_MAX);
});

test('if helpers die, they are restarted slowly and no lookup is lost', () => {
  const { lookUp, answers, counts } = setup({ canFork: false });

  lookUp(['slow', 'shop'], 60_000);

  assert.deepEqual([answers.get('shop'), counts.started], ['ok', 2]);
});

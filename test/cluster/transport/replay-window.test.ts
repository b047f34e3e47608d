import assert from 'node:assert/strict';
import { test } from 'node:test';
import { REPLAY_WINDOW, ReplayWindow } from '../../../src/cluster/transport/replay-guard.ts';
import { fc } from '../../helpers/seed.ts';

const HIGHEST = 2 ** 48 - 1;

const CASES: readonly { readonly title: string; readonly counts: readonly number[]; readonly accepted: string }[] = [
  { title: 'in order', counts: [1, 2, 3], accepted: 'yyy' },
  { title: 'duplicates', counts: [1, 1, 2, 1, 2], accepted: 'ynynn' },
  { title: 'reordered', counts: [3, 1, 2], accepted: 'yyy' },
  { title: 'reordered with duplicates', counts: [3, 1, 1, 3, 2], accepted: 'yynny' },
  { title: 'across block boundaries', counts: [31, 32, 33, 63, 64, 31, 32, 64], accepted: 'yyyyynnn' },
  { title: 'a high first number', counts: [1_000_000, 1_000_000, 999_999], accepted: 'yny' },
  { title: 'the oldest number in the window', counts: [REPLAY_WINDOW + 7, 7, 7], accepted: 'yyn' },
  { title: 'unseen but too old', counts: [REPLAY_WINDOW + 100, 67], accepted: 'yn' },
  { title: 'a jump does not forget seen numbers', counts: [5, 6, 5 + REPLAY_WINDOW, 6, 5], accepted: 'yyynn' },
  {
    title: 'a jump beyond the whole ring',
    counts: [5, 10 * REPLAY_WINDOW, 5, 10 * REPLAY_WINDOW - 1],
    accepted: 'yyny',
  },
  { title: 'a jump by exactly the ring size, onto the same bit', counts: [5, 5 + 4096, 5 + 4096, 5], accepted: 'yynn' },
  { title: 'the highest possible numbers', counts: [HIGHEST - 1, HIGHEST, HIGHEST, HIGHEST - 2, 1], accepted: 'yynyn' },
];

for (const { title, counts, accepted } of CASES) {
  test(`the replay window accepts (y) or rejects (n) the sequence numbers ${counts.join(' ')} as ${accepted}: ${title}`, () => {
    const window = new ReplayWindow();

    assert.equal(counts.map((count) => (window.take(count) ? 'y' : 'n')).join(''), accepted);
  });
}

test('repeated and reordered sequence numbers within the window are each accepted once', async () => {
  const arrivals = fc.array(fc.tuple(fc.integer({ min: 1, max: 3_000 }), fc.nat(REPLAY_WINDOW)), { maxLength: 2_000 });
  await fc.assert(
    fc.property(arrivals, fc.nat(HIGHEST - 10_000_000), (steps, start) => {
      const window = new ReplayWindow();
      const seen = new Set<number>();
      let highest = start;
      for (const [step, behind] of steps) {
        // Half of them advance the window, and the rest fall behind its head.
        const count = behind % 2 === 0 ? highest + step : Math.max(1, highest - behind);
        highest = Math.max(highest, count);

        assert.equal(window.take(count), !seen.has(count), `${count}, highest ${highest}`);
        seen.add(count);
      }
    }),
  );
});

test('no sequence number is accepted twice, however large the gaps', async () => {
  const counts = fc.oneof(fc.nat(200), fc.nat(20_000), fc.nat(HIGHEST));
  await fc.assert(
    fc.property(fc.array(counts, { maxLength: 500 }), (arrivals) => {
      const window = new ReplayWindow();

      const accepted = arrivals.filter((count) => window.take(count));

      assert.equal(new Set(accepted).size, accepted.length);
    }),
    { numRuns: 500 },
  );
});

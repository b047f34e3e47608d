/**
 * How much a test does: `quick` in `npm test`, `long` with `--long` and in the long suites, and otherwise `all`.
 * `scripts/test.mjs` sets the environment variable.
 */
export type Size = 'quick' | 'all' | 'long';

const size = process.env['CARILLON_TEST_SIZE'] ?? 'all';

export function bySize<Amount>(amounts: Readonly<Record<Size, Amount>>): Amount {
  if (size === 'quick' || size === 'all' || size === 'long') return amounts[size];
  throw new Error(`CARILLON_TEST_SIZE is '${size}'; allowed: quick, all, long`);
}

/** The number of cases of a slow property test: `count` by default, a quarter in `npm test`, and four times as many at full length. */
export function casesBySize(count: number): number {
  return bySize({ quick: Math.ceil(count / 4), all: count, long: 4 * count });
}

import { type Random, randomInteger, seededRandom } from '../../src/base/random.ts';

/** True in this share of the cases. */
export function chance(random: Random, share: number): boolean {
  return random() < share;
}

export function between(random: Random, low: number, high: number): number {
  return low + random() * (high - low);
}

export function pick<Item>(random: Random, items: readonly Item[]): Item {
  return items[randomInteger(random, 0, items.length - 1)] as Item;
}

/** A source of its own for each purpose, so that a change to one leaves the others' draws as they were. */
export function sourceFor(seed: number, purpose: number): Random {
  const random = seededRandom(Math.imul(seed, 0x9e3779b1) ^ Math.imul(purpose + 1, 0x85ebca6b));
  // Neighbouring seeds start alike; the first draws are thrown away.
  for (let thrown = 0; thrown < 4; thrown += 1) random();
  return random;
}

/** What random numbers are drawn for; each draws from its own source. */
export const SOURCES = {
  plan: 0,
  network: 1,
  faults: 2,
  workload: 3,
  disk: 4,
  executor: 5,
  hints: 7,
  operator: 8,
  rates: 9,
  /** And behind it; those of the fleet lie beyond all others. */
  firstNode: 10,
  core: 20,
  reads: 21,
  membership: 22,
  registers: 23,
  trials: 24,
  damage: 25,
  upgrade: 26,
  fleet: 27,
  levels: 28,
  room: 29,
  lists: 30,
  messages: 35,
  wayBack: 36,
  impostors: 37,
  hungDisk: 38,
  newcomer: 39,
  lastTrials: 40,
  oldCopies: 41,
  rolledBack: 42,
  costs: 43,
  zones: 44,
  programs: 45,
  fields: 46,
  events: 47,
  outliving: 100,
  queues: 101,
  workflows: 102,
} as const;

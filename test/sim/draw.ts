import { type Random, randomInteger, seededRandom } from '../../src/base/random.ts';

/** Returns true with probability `share`. */
export function chance(random: Random, share: number): boolean {
  return random() < share;
}

export function between(random: Random, low: number, high: number): number {
  return low + random() * (high - low);
}

export function pick<Item>(random: Random, items: readonly Item[]): Item {
  return items[randomInteger(random, 0, items.length - 1)] as Item;
}

/** An independent random stream per purpose, so that changing one does not shift the others. */
export function streamFor(seed: number, purpose: number): Random {
  const random = seededRandom(Math.imul(seed, 0x9e3779b1) ^ Math.imul(purpose + 1, 0x85ebca6b));
  // Adjacent seeds start with similar values, so discard the first few.
  for (let discarded = 0; discarded < 4; discarded += 1) random();
  return random;
}

/** The IDs of the independent random streams. */
export const STREAMS = {
  plan: 0,
  network: 1,
  faults: 2,
  workload: 3,
  disk: 4,
  executor: 5,
  hints: 7,
  operator: 8,
  clockRates: 9,
  /** Each node adds its position to this. The fleet's streams come after all others. */
  firstNode: 10,
  bareQuorum: 20,
  reads: 21,
  membership: 22,
  registers: 23,
  divergence: 24,
  corruption: 25,
  upgrade: 26,
  fleet: 27,
  levels: 28,
  lowDisk: 29,
  initialLevels: 30,
  notifications: 35,
  disasterRecovery: 36,
  emptyServers: 37,
  hungDisk: 38,
  serverReplacement: 39,
  finalScenarios: 40,
  staleCopies: 41,
  rollback: 42,
  costs: 43,
  zones: 44,
  workers: 45,
  fields: 46,
  events: 47,
  surviveRestarts: 100,
  queues: 101,
  workflows: 102,
  jobBurstPlan: 103,
  jobBursts: 104,
  conflictingLog: 105,
  lateOrder: 106,
  levelHolds: 112,
  migrationPlan: 113,
  migration: 114,
} as const;

/**
 * Simulates servers with different feature levels, as in a rolling upgrade. The cluster may only reach a level that all
 * of them support and none holds back; a server that has to stop because of the level is a violation.
 */
import type { Random } from '../../../src/base/random.ts';
import { FORMAT_2_LEVEL } from '../../../src/scheduler/state/model/feature-level.ts';
import { chance, STREAMS, streamFor } from '../draw.ts';
import { stateOf } from '../runtime/node-status.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import type { World } from '../runtime/world.ts';
import { check } from './violation.ts';

/** Two dispatcher sweeps on a slow clock. */
const LEVEL_RAISE_MS = 12_000;
const HELD_SHARE = 0.2;

export class Levels {
  readonly #world: World;
  readonly #random: Random;
  readonly #holdRandom: Random;
  /** The level as of the newest entry. */
  #level = FORMAT_2_LEVEL;

  constructor(world: World) {
    this.#world = world;
    this.#random = streamFor(world.seed, STREAMS.levels);
    this.#holdRandom = streamFor(world.seed, STREAMS.levelHolds);
  }

  /** Decides at each start whether the server is upgraded. In a migration, a server with the old build always is. */
  isNewer({ config, incarnations, knownLevel }: SimNode): boolean {
    const { newerShare, hasMigration, firstLevel } = this.#world.plan;
    const share = hasMigration && knownLevel === firstLevel ? 1 : newerShare;
    return config.isServer && incarnations > 1 && chance(this.#random, share);
  }

  /** Decides before each upgrade or restart whether the server holds the level, sometimes below the current one. */
  drawHold({ config, incarnations, knownLevel, heldLevel = knownLevel }: SimNode): number | undefined {
    if (!config.isServer || incarnations === 1 || !chance(this.#holdRandom, HELD_SHARE)) return undefined;
    // A level that the server has offered may already be proposed, so a hold cannot withdraw it.
    return heldLevel <= this.#level && this.#level >= this.#world.plan.firstLevel && chance(this.#holdRandom, 0.3)
      ? this.#level - 1
      : heldLevel;
  }

  /** After each new entry. */
  applied(level: number): void {
    const before = this.#level;
    this.#level = level;
    if (level === before) return;
    const { servers, trace } = this.#world;
    trace.add('world', `is at feature level ${level}`);
    check(level > before, () => `the feature level dropped from ${before} to ${level}`);
    for (const { name, knownLevel, heldLevel = level } of servers) {
      check(heldLevel >= level, () => `the feature level rose to ${level}, but ${name} holds ${heldLevel}`);
      check(knownLevel >= level, () => `the feature level is ${level}, but ${name} supports only ${knownLevel}`);
    }
  }

  /** Waits for the highest common level. With all servers up, the leader's next sweeps must raise it. */
  async untilRaised(): Promise<void> {
    const world = this.#world;
    const lowest = Math.max(
      this.#level,
      Math.min(...world.servers.map(({ knownLevel, heldLevel }) => heldLevel ?? knownLevel)),
    );
    await world.runUntil(
      () => stateOf(world.steadyLeader).meta.featureLevel === lowest,
      LEVEL_RAISE_MS,
      () => `feature level ${lowest}, which all servers support`,
    );
  }
}

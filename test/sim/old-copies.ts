/**
 * Copies of the directories of servers, made while they run and put back later in place of the newest. Such a server has
 * forgotten entries that it had acknowledged, and perhaps a vote: it must learn so from the others before it votes.
 *
 * Only the others can know, so a copy is put back where they do: all of them have noted that the log reached further, and
 * none of them would still ask for a vote of a term that the copy has forgotten. As with other damage the rest is a majority.
 * A copy of an earlier boot is refused in the hall, which has a world of its own (`test/cluster/formation-world.ts`).
 */
import type { Random } from '../../src/base/random.ts';
import { PEER_INDEXES_KEY, readPeerIndexes } from '../../src/raft/core/rollback-detection.ts';
import type { MemoryDrive } from '../store/memory-disk.ts';
import { chance, pick, SOURCES, sourceFor } from './draw.ts';
import type { SimNode } from './sim-node.ts';
import type { World } from './world.ts';

interface Copy {
  readonly drive: MemoryDrive;
  /** Of the server when the copy was made. */
  readonly id: string;
  readonly lives: number;
  /** Where its log ended. */
  readonly lastIndex: number;
}

export class OldCopies {
  readonly #world: World;
  readonly #random: Random;
  readonly #copies = new Map<SimNode, Copy>();

  constructor(world: World) {
    this.#world = world;
    this.#random = sourceFor(world.seed, SOURCES.oldCopies);
  }

  /** The newest copy of a server replaces the one before. */
  make(): void {
    const { promises, servers, trace } = this.#world;
    const node = pick(this.#random, servers);
    if (node.running === undefined || node.isDoomed || node.isStopping) return;
    const { id, lives } = node;
    const lastIndex = promises.durableHead(node).durable.index;
    this.#copies.set(node, { drive: node.copyDrive(), id, lives, lastIndex });
    trace.add(node.name, `has its directory copied, with entries up to ${lastIndex}`);
  }

  /** Perhaps, to a server that is down and about to start. */
  putBack(node: SimNode): void {
    const { invariants, plan, promises, trace } = this.#world;
    const copy = this.#copies.get(node);
    if (copy === undefined || !chance(this.#random, plan.putBackShare)) return;
    if (copy.id !== node.id || copy.lives !== node.lives || !this.#isKnownToOthers(node, copy)) return;
    promises.rollBack(node, () => node.putBack(copy.drive));
    invariants.lostState(node);
    this.#copies.delete(node);
    trace.add(node.name, `has an old copy of its directory put back, with entries up to ${copy.lastIndex}`);
  }

  #isKnownToOthers(node: SimNode, { lastIndex }: Copy): boolean {
    const { damage, promises, servers } = this.#world;
    const others = servers.filter((server) => server !== node);
    const sound = others.filter((server) => !promises.isWounded(server) && !damage.lacksState(server));
    if (2 * sound.length <= servers.length || promises.isWounded(node)) return false;
    const { term } = promises.durableHead(node);
    return others.every((server) => {
      const heard = readPeerIndexes(promises.logOf(server).get(PEER_INDEXES_KEY)).get(node.id) ?? 0;
      return heard > lastIndex && promises.durableHead(server).term >= term;
    });
  }
}

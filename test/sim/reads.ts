/**
 * Clients that read: whichever server they ask, what it says to apply before it answers must cover everything that was
 * committed and applied anywhere before they asked, so all that anybody was told is done (I13).
 */
import type { RaftAnswer, RaftRequest } from '../../src/raft/model/raft-protocol.ts';
import { chance, pick, SOURCES } from './draw.ts';
import { Player } from './player.ts';
import type { SimNode } from './sim-node.ts';
import { check } from './violation.ts';
import type { World } from './world.ts';

export interface ReadCounts {
  asked: number;
  answered: number;
}

/** Longer than a server tries. */
const ASK_MS = 15_000;

export class Reads extends Player {
  readonly counts: ReadCounts = { asked: 0, answered: 0 };

  constructor(world: World) {
    super(world, SOURCES.reads);
  }

  start(): void {
    const { plan } = this.world;
    this.repeat(plan.readEveryMs, () => {
      const servers = this.world.servers.filter((server) => server.running !== undefined);
      // One that was deposed and does not know it is who would be wrong.
      const leaders = servers.filter((server) => server.running?.progress()?.role === 'leader');
      const asked = leaders.length > 0 && chance(this.random, 0.7) ? leaders : servers;
      if (asked.length > 0) this.ask(pick(this.random, asked));
    });
  }

  /** `done` hears whether there was an answer, unless the server dies before. */
  ask(server: SimNode, done: (isAnswered: boolean) => void = () => {}): void {
    const { invariants, trace } = this.world;
    const floor = invariants.lastIndex;
    this.counts.asked += 1;
    server.askRaft({ type: 'read' } satisfies RaftRequest, ASK_MS, (answer: RaftAnswer | null) => {
      const isAnswered = answer?.type === 'read';
      if (isAnswered) {
        this.counts.answered += 1;
        trace.add(server.name, `reads at ${answer.index}`);
        this.world.guard(() =>
          check(
            answer.index >= floor,
            () => `${server.name} reads at ${answer.index}, and ${floor} was applied before it was asked`,
          ),
        );
      }
      done(isAnswered);
    });
  }
}

/**
 * Checks linearizable reads: on any server, the read index must cover every entry applied anywhere before the read
 * began, and therefore every acknowledged write. A quorum must also have confirmed the leader since then, because a
 * read without that is only rarely stale (I13).
 */
import type { RaftAnswer, RaftRequest } from '../../../src/raft/model/raft-protocol.ts';
import { check } from '../checks/violation.ts';
import { chance, pick, STREAMS } from '../draw.ts';
import { Participant } from '../runtime/participant.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import type { World } from '../runtime/world.ts';

export interface ReadCounts {
  asked: number;
  answered: number;
}

/** Longer than the server's own timeout. */
const REQUEST_TIMEOUT_MS = 15_000;

export class Reads extends Participant {
  readonly counts: ReadCounts = { asked: 0, answered: 0 };

  constructor(world: World) {
    super(world, STREAMS.reads);
  }

  start(): void {
    const { plan } = this.world;
    this.repeat(plan.readEveryMs, () => {
      const servers = this.world.servers.filter((server) => server.running !== undefined);
      // Prefer leaders: one that was deposed without knowing it is the most likely to serve a stale read.
      const leaders = servers.filter((server) => server.running?.progress()?.role === 'leader');
      const candidates = leaders.length > 0 && chance(this.random, 0.7) ? leaders : servers;
      if (candidates.length > 0) this.ask(pick(this.random, candidates));
    });
  }

  /** `done` receives whether the read succeeded. It is not called if the server dies first. */
  ask(server: SimNode, done: (isAnswered: boolean) => void = () => {}): void {
    const { invariants, raftChecks, trace } = this.world;
    const minimumIndex = invariants.lastIndex;
    const confirmationsBefore = new Map(raftChecks.readConfirmations);
    this.counts.asked += 1;
    server.askRaft({ type: 'read' } satisfies RaftRequest, REQUEST_TIMEOUT_MS, (answer: RaftAnswer | null) => {
      const isAnswered = answer?.type === 'read';
      if (isAnswered) {
        this.counts.answered += 1;
        trace.add(server.name, `reads at ${answer.index}`);
        this.world.guard(() => {
          check(
            answer.index >= minimumIndex,
            () => `${server.name} read at index ${answer.index}, but ${minimumIndex} was applied before the read began`,
          );
          check(
            this.#isConfirmed(minimumIndex, confirmationsBefore),
            () =>
              `${server.name} read at index ${answer.index}, but no quorum has confirmed a leader since the read began`,
          );
        });
      }
      done(isAnswered);
    });
  }

  /** Whether some server forms a quorum with those that have answered a read round since `before`. */
  #isConfirmed(index: number, before: ReadonlyMap<string, number>): boolean {
    const { invariants, raftChecks, servers } = this.world;
    const followers = [...raftChecks.readConfirmations]
      .filter(([id, count]) => count !== before.get(id))
      .map(([id]) => id);
    return servers.some(({ id }) => invariants.voters.isQuorum(index, [id, ...followers]));
  }
}

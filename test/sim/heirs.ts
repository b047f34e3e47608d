/**
 * Who could lead next. A new leader must have all that was committed (I6); but that one without it is elected is rare,
 * for the others must fail at the right moment. So each time that an entry is committed this asks whether it could
 * happen: all servers go down now, come up with what their disks have, and vote for whoever asks first.
 */
import type { EntryId } from '../../src/raft/model/types.ts';
import type { SimNode } from './sim-node.ts';
import { check } from './violation.ts';
import type { World } from './world.ts';

/** `holders` have the entry on their disks. */
export function checkHeirs(
  { invariants, promises, servers }: World,
  entry: EntryId,
  holders: readonly SimNode[],
): void {
  const { voters } = invariants;
  // Before and after a change different servers count.
  if (voters.changes > 0) return;
  const electors = servers.filter(({ id }) => voters.now.voters.includes(id));
  for (const heir of electors) {
    if (holders.includes(heir) || promises.isWounded(heir)) continue;
    const { durable: last } = promises.durableHead(heir);
    const friends = electors.filter(
      (elector) => !promises.isWounded(elector) && isAtLeast(last, promises.durableHead(elector).durable),
    );
    check(
      2 * friends.length <= electors.length,
      () =>
        `entry ${entry.index} of term ${entry.term} is committed, and ${heir.name} could be elected without it, ` +
        `by ${friends.map(({ name }) => name).join()}`,
    );
  }
}

/** As voters compare logs (§5.4.1). */
function isAtLeast(left: EntryId, right: EntryId): boolean {
  return left.term > right.term || (left.term === right.term && left.index >= right.index);
}

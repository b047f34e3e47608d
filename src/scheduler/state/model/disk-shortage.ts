/** Low disk space on the servers, recorded in the state so that all decide alike. See `disk-pressure.ts`. */
import { formatFreeSpace } from '../../../store/disk-space.ts';

export interface ClusterShortage {
  /** No majority of the servers has more than half of the required free space. */
  readonly isScarce: boolean;
  /** The servers that are low on space, with their free bytes at the time. */
  readonly servers: readonly { readonly name: string; readonly freeBytes: number }[];
}

/** Ignores the free bytes, which change constantly and do not justify an entry. */
export function isSameShortage(left: ClusterShortage | null, right: ClusterShortage | null): boolean {
  if (left === null || right === null) return left === right;
  return left.isScarce === right.isScarce && namesOf(left) === namesOf(right);
}

/** Such as `s1: 93 MiB, s2: 41 MiB`. */
export function shortageText({ servers }: ClusterShortage): string {
  return servers.map(({ name, freeBytes }) => `${name}: ${formatFreeSpace({ freeBytes })}`).join(', ');
}

function namesOf({ servers }: ClusterShortage): string {
  return servers.map(({ name }) => name).join();
}

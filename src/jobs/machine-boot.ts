/** Identifies the current boot of a node's machine, for `@reboot` jobs. */
export interface MachineStart {
  /** Stays the same until the machine reboots. */
  readonly boot: string;
  /** Whether this is the node's first start since that boot, according to its data directory. */
  readonly isNew: boolean;
}

/** Whether `@reboot` jobs should run. `known` is the last boot that the cluster recorded, if it still has one. */
export function hasMachineStarted(now: MachineStart | undefined, known: MachineStart | undefined): boolean {
  if (now === undefined) return false;
  return known === undefined ? now.isNew : known.boot !== now.boot;
}

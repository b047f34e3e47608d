/** Identifies the current boot of a node's machine, for `@reboot` jobs. */
export interface MachineStart {
  /** Stays the same until the machine reboots. */
  readonly boot: string;
  /** Whether this is the node's first start since that boot, according to its data directory. */
  readonly isNew: boolean;
}

/**
 * Whether `@reboot` jobs should run now. `known` is the cluster's last record, which is dropped for long-gone nodes.
 */
export function hasMachineStarted(now: MachineStart | undefined, known: MachineStart | undefined): boolean {
  if (now === undefined) return false;
  return known === undefined ? now.isNew : known.boot !== now.boot;
}

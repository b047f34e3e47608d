/** How a server's hold limits the feature level of its cluster. */

export interface SupportedLevels {
  /** The highest feature level that the node's build supports. */
  readonly knownLevel: number;
  /** A server's `hold-feature-level`. It limits what the server offers, never what it can apply. */
  readonly heldLevel?: number | undefined;
}

/** The highest level to which a server lets its cluster rise. A hold cannot lower the current level. */
export function offeredLevel({ knownLevel, heldLevel = knownLevel }: SupportedLevels, currentLevel = 1): number {
  return Math.min(knownLevel, Math.max(heldLevel, currentLevel));
}

/** Returns the remedy for a cluster below the oldest level that this build supports. */
export function oldClusterRemedy(oldestLevel: number): string {
  return (
    `run version 0.${oldestLevel} on every server, without hold-feature-level, until carillon cluster status shows level ` +
    `${oldestLevel}; or stop all servers and run carillon migrate`
  );
}

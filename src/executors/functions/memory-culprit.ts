export interface MemorySuspect {
  /** The thread's memory usage, as it last reported it. */
  readonly memoryBytes: number;
  readonly silentMs: number;
}

/** A thread without a heartbeat for this long is considered busy, and its last report stale. */
const SILENT_MS = 300;

/**
 * Picks the thread to terminate when the process uses `excessBytes` too much memory: the largest if it accounts for the
 * excess; otherwise the largest busy one, whose current usage is unknown; otherwise the largest overall.
 */
export function findCulprit<Suspect extends MemorySuspect>(
  suspects: readonly Suspect[],
  excessBytes: number,
): Suspect | undefined {
  const biggest = biggestOf(suspects);
  if (biggest !== undefined && biggest.memoryBytes >= excessBytes) return biggest;
  return biggestOf(suspects.filter((suspect) => suspect.silentMs >= SILENT_MS)) ?? biggest;
}

function biggestOf<Suspect extends MemorySuspect>(suspects: readonly Suspect[]): Suspect | undefined {
  return suspects.reduce<Suspect | undefined>(
    (best, suspect) =>
      best === undefined ||
      suspect.memoryBytes > best.memoryBytes ||
      (suspect.memoryBytes === best.memoryBytes && suspect.silentMs > best.silentMs)
        ? suspect
        : best,
    undefined,
  );
}

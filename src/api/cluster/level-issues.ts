/** Explains what keeps a cluster below a feature level, for refusals, `cluster status` and `doctor`. */

export interface ServerLevel {
  readonly name: string;
  /** The level that the server offers in its session; null without a session. */
  readonly offeredLevel: number | null;
  readonly heldLevel: number | undefined;
}

/** Returns one sentence for each cause, or none if the level is about to rise. */
export function levelIssues(servers: readonly ServerLevel[], level: number): string[] {
  const namesByCause = new Map<Cause, string[]>();
  for (const server of servers) {
    const cause = causeOf(server, level);
    if (cause !== undefined) namesByCause.set(cause, [...(namesByCause.get(cause) ?? []), server.name]);
  }
  return [...namesByCause].map(([cause, names]) => SENTENCES[cause](names.sort().join(', '))).sort();
}

const SENTENCES = {
  absent: (names: string) => `there is no contact with ${names} (start or remove each server that is down)`,
  held: (names: string) => `hold-feature-level is set on ${names} (restart without it to finish the upgrade)`,
  old: (names: string) => `an older version runs on ${names} (upgrade it)`,
};

type Cause = keyof typeof SENTENCES;

export function causeOf({ offeredLevel, heldLevel = Infinity }: ServerLevel, level: number): Cause | undefined {
  if (offeredLevel === null) return 'absent';
  if (heldLevel < level) return 'held';
  return offeredLevel < level ? 'old' : undefined;
}

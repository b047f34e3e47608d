/** Balances the ledger in which the shop records, as lines of `EVENT ID`, the work that was accepted and the work that was done. */

export interface Account {
  /** The IDs that Carillon has accepted. */
  readonly accepted: readonly string[];
  /** Those that have not been done so far. */
  readonly missing: readonly string[];
  /** How many times work was done again. */
  readonly repeats: number;
}

export interface Ledger {
  readonly orders: Account;
  /** A missing reminder may have expired. */
  readonly reminders: Account;
  /** The pages of all imports. */
  readonly pages: Account;
  /** Reminders that were sent although they had expired. */
  readonly lateReminders: readonly string[];
}

export function balance(text: string): Ledger {
  const lines = text.split('\n').map((line) => line.split(' '));
  const idsOf = (wanted: string): readonly string[] =>
    lines.flatMap(([event, id]) => (event === wanted ? (id ?? []) : []));
  const account = (acceptedEvent: string, doneEvent: string): Account => {
    const [accepted, done] = [idsOf(acceptedEvent), idsOf(doneEvent)];
    const distinct = new Set(done);
    return { accepted, missing: accepted.filter((id) => !distinct.has(id)), repeats: done.length - distinct.size };
  };
  return {
    orders: account('accepted', 'done'),
    reminders: account('reminder-accepted', 'reminded'),
    pages: account('page-accepted', 'page-imported'),
    lateReminders: idsOf('reminded-late'),
  };
}

export function describeLedger({ lateReminders, ...accounts }: Ledger): string {
  const lines = Object.entries(accounts).map(
    ([name, { accepted, missing, repeats }]) =>
      `${name}: ${accepted.length} accepted, ${missing.length} not done, ${repeats} repeated`,
  );
  return [...lines, `reminders sent after they expired: ${lateReminders.length}`].join('\n');
}

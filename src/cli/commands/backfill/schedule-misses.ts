/** Pages through the missed times of a queue's schedules. */
import type { MissedSchedules } from '../../../api/queue-schedules/schemas.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { answerOf, type Session } from '../common/session.ts';

export interface ScheduleMisses extends Pick<MissedSchedules, 'others'> {
  readonly heldSince: string | undefined;
  readonly count: number;
  /** The query, with the period as the server has resolved it. */
  readonly query: Readonly<Record<string, string>>;
}

/** Fits a NATS message even with the longest keys. */
const RANGES_PER_PAGE = '400';

export async function scanScheduleMisses(
  { ask }: Pick<Session, 'ask'>,
  name: string,
  selector: ScheduleMisses['query'],
  onPage: (items: MissedSchedules['items']) => void,
): Promise<ScheduleMisses> {
  const others = { paused: 0, restored: 0, skipped: 0, earlier: 0, dropped: 0 };
  for (let [query, position, count] = [selector, {}, 0]; ;) {
    const paged = { ...query, ...position, limit: RANGES_PER_PAGE };
    const reply = await ask({ operation: 'queue-schedule-missed', name, query: paged });
    const page = answerOf(reply);
    onPage(page.items);
    for (const item of page.items) count += item.count;
    for (const kind of Object.keys(others) as (keyof typeof others)[]) others[kind] += page.others[kind];
    query = { ...query, from: page.from, to: page.to };
    if (page.next === null) return { count, others, query, heldSince: page.held_since };
    position = { cursor: page.next };
  }
}

export function noteUnlisted(
  { note }: Session,
  name: string,
  { others, heldSince }: ScheduleMisses,
  flag: string,
): void {
  const missed = (count: number): string => `the schedules of ${name} missed ${pluralize(count, 'time')}`;
  if (heldSince !== undefined)
    note(
      `the schedules of ${name} are overdue since ${heldSince}, because its backlog is full: once it has room, catch_up decides which times run and which are missed`,
    );
  if (others.earlier > 0) note(`${missed(others.earlier)} before this period: use an earlier ${flag}`);
  if (others.dropped > 0) note(`${missed(others.dropped)} that their history no longer holds, and no backfill can run`);
}

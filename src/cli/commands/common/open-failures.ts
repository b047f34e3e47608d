/** Points to the work that is still owed, although a command does not select it. */
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { shellQuote } from '../../../jobs/options/split-words.ts';
import { type Query, type SelectorFlags, selectorQuery } from './selector-flags.ts';
import { answerOf, type Session, withoutWarnings } from './session.ts';

/** About five seconds. */
const STEPS_MAX = 20;

export async function noteCancelledRepairs(session: Session, flags: SelectorFlags): Promise<void> {
  if (flags.phase !== undefined) return;
  const count = await countOwed(session, flags, 'cancelled repair', (phase) => phase === 'cancelled');
  if (count) session.note(`the default omits ${count} whose work is still owed: add --phase owed`);
}

type Scope = Readonly<Partial<Record<'name' | 'label' | 'key' | 'from', string | undefined>>>;

/** For the commands that select missed times. The period has no end, because a backfill fails after its time. */
export async function noteOpenFailures(session: Session, { name, label, key, from }: Scope): Promise<void> {
  if (session.isJson) return;
  const flags = {
    ...(name && { job: name }),
    ...(label && { label: [label] }),
    ...(key && { scheduleKey: key }),
    ...(from && { since: from }),
  };
  const count = await countOwed(session, flags, 'open failure', (phase) => phase !== 'missed');
  const words = Object.entries({ job: name, label, 'schedule-key': key, since: from }).flatMap(([flag, value]) =>
    value ? ` --${flag} ${shellQuote(value)}` : [],
  );
  const command = `carillon run retry --phase owed${words.join('')}${session.where}`;
  if (count) session.note(`failed runs do not count as missed; to retry ${count}: ${command}`);
  if ((label ?? key) === undefined) await noteMissedSteps(session, flags);
}

/** A shed step has no run to list, and a later trigger hides its time. Examines one page of failed workflow runs. */
async function noteMissedSteps(
  session: Session,
  filter: { readonly job?: string; readonly since?: string },
): Promise<void> {
  try {
    const query = { ...filter, state: 'failed', steps: 'true' };
    const { items, next } = answerOf(await withoutWarnings(session)({ operation: 'workflows', query }));
    const owed = items.flatMap(({ id, steps = [] }) =>
      steps.filter(({ job, repair }) => repair?.state === 'owed' && job === (filter.job ?? job)).map(() => id),
    );
    if (owed.length === 0) return;
    const count = `${next === null ? '' : 'at least '}${pluralize(owed.length, 'workflow step')}`;
    session.note(
      `${count} started no run, and the work is still owed; to retry the newest: carillon workflow retry ${owed[0]}${session.where}`,
    );
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
  }
}

/** Empty if there are none. Errors are ignored, because a note must not fail its command. */
async function countOwed(
  session: Session,
  flags: SelectorFlags,
  noun: string,
  isCounted: (phase: string | null) => boolean,
): Promise<string> {
  let count = 0;
  let cursor: string | null = '';
  try {
    for (let step = 0; step < STEPS_MAX && cursor !== null; step += 1) {
      const query: Query = { ...selectorQuery(flags), phase: 'owed', by: 'phase', ...(cursor && { cursor }) };
      const { groups, next } = answerOf(await withoutWarnings(session)({ operation: 'run-count', query }));
      for (const group of groups) if (isCounted(group.value)) count += group.count;
      cursor = next;
    }
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
  }
  return count === 0 ? '' : `${cursor === null ? '' : 'at least '}${pluralize(count, noun)}`;
}

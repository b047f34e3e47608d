/** Selects the recipients of a notification from the server's rules and the job's `notify` field. */
import { addressesIn } from '../jobs/addresses.ts';
import { HAPPENINGS, type Happening } from '../jobs/happening.ts';
import type { Message } from './message.ts';
import { BY_MAIL, OWNER, type Readers, type Wish, wishesFor } from './wishes.ts';

export interface Rule {
  /** Labels that the job must have; see `NotificationSubscription`. */
  readonly labels: Readonly<Record<string, string>>;
  /** Null selects each receiver's default event types. */
  readonly on: readonly Happening[] | null;
  /** Receiver names, email addresses, or `owner`. */
  readonly to: readonly string[];
}

/** The properties of a receiver that routing needs. */
export interface Listener {
  readonly readers: Readers;
  /** The default event types, for rules without `on`. */
  readonly happenings: readonly Happening[];
}

export interface Rules {
  readonly rules: readonly Rule[];
  /** By name. */
  readonly receivers: ReadonlyMap<string, Listener>;
  /** Event types emailed to a job's owner unless a rule or the job overrides them. Empty if email is disabled. */
  readonly ownersOn: readonly Happening[];
}

/** Returns receiver names and email addresses, without duplicates. */
export function recipientsOf(rules: Rules, message: Message): readonly string[] {
  const { job, happening, isForPrograms = false } = message;
  const names = wishesFor(namedWishes(rules), message, job).flatMap(({ to = '', readers }) => {
    if (readers === 'people' ? isForPrograms : happening === 'summary') return [];
    return to === OWNER ? addressesIn(job.ownerEmail) : [to];
  });
  return [...new Set(names)];
}

/** Returns the recipients of any event type for the notification's job, or every recipient if it is null. */
export function allRecipients(rules: Rules, message: Message | null): readonly string[] {
  const all =
    message === null
      ? [...rules.receivers.keys(), ...rules.rules.flatMap(({ to }) => to.filter((name) => name.includes('@')))]
      : HAPPENING_NAMES.flatMap((happening) => recipientsOf(rules, { ...message, happening }));
  return [...new Set(all)];
}

const HAPPENING_NAMES = Object.keys(HAPPENINGS) as Happening[];

/** Returns the subscriptions that the leader stores in the state. Recipients are dropped to keep the list short. */
export function wishesOf(rules: Rules): readonly Wish[] {
  const wishes = namedWishes(rules).map(({ to, ...wish }): Wish => (to === OWNER ? { ...wish, to } : wish));
  return [...new Map(wishes.map((wish) => [JSON.stringify(wish), wish])).values()];
}

function namedWishes({ rules, receivers, ownersOn }: Rules): readonly Wish[] {
  const ruled = rules.flatMap(({ labels, on, to }) =>
    to.map((name): Wish => {
      const { readers, happenings } = receivers.get(name) ?? BY_MAIL;
      return { labels, readers, happenings: on ?? happenings, to: name };
    }),
  );
  const known = [...receivers].map(([receiver, { readers, happenings }]): Wish => {
    return { labels: {}, readers, happenings, receiver };
  });
  const isOwnerRuled = ownersOn.length === 0 || rules.some(({ to }) => to.includes(OWNER));
  const ends: Wish = { labels: {}, readers: 'people', happenings: ownersOn, to: OWNER, isDefault: true };
  return [...ruled, ...known, ...(isOwnerRuled ? [] : [ends])];
}

/** Selects the recipients of a notification from the server's rules and the job's `notify` field. */
import { sha256Hex } from '../base/hash.ts';
import { EVENT_TYPES, findEmailAddresses } from '../jobs/fields/notify.ts';
import type { Happening } from '../jobs/happening.ts';
import { CLUSTER_EVENT_NAMES, type ClusterEvent, isClusterEvent } from '../jobs/problems/cluster-events.ts';
import type { JobNotification } from './notification.ts';
import {
  type Audience,
  EMAIL_DEFAULTS,
  matchingSubscriptions,
  type NotificationSubscription,
  type NotifiedJob,
  OWNER,
  type Subject,
} from './subscriptions.ts';

export type RuleEvent = Happening | ClusterEvent;

export interface Rule {
  /** Labels that the job must have; see `NotificationSubscription`. */
  readonly labels: Readonly<Record<string, string>>;
  /** Null selects each receiver's default event types. */
  readonly on: readonly RuleEvent[] | null;
  /** Receiver names, email addresses, or `owner`. */
  readonly to: readonly string[];
}

export interface ReceiverDefaults {
  readonly readers: Audience;
  /** The default event types, for rules without `on`. */
  readonly happenings: readonly Happening[];
  /** See `destinationOf`. */
  readonly destination?: string;
}

export interface Rules {
  readonly rules: readonly Rule[];
  readonly receivers: ReadonlyMap<string, ReceiverDefaults>;
  /** Event types emailed to a job's owner unless a rule or the job overrides them. Empty if email is disabled. */
  readonly ownersOn: readonly Happening[];
}

/** The parts of a notification that decide its recipients. */
type Routed = Subject & Pick<JobNotification, 'cluster' | 'isForPrograms' | 'onlyTo'> & { readonly job: NotifiedJob };

/** Returns receiver names and email addresses, without duplicates. */
export function recipientsOf(rules: Rules, message: Routed): readonly string[] {
  if (message.cluster !== undefined) return clusterRecipients(rules, message.cluster.happening);
  const { job, happening, isForPrograms = false } = message;
  const names = matchingSubscriptions(namedSubscriptions(rules), message, job).flatMap(({ to = '', readers }) => {
    if (readers === 'people' ? isForPrograms : happening === 'summary') return [];
    return to === OWNER ? findEmailAddresses(job.ownerEmail) : [to];
  });
  return [...new Set(names)].filter((name) => message.onlyTo?.includes(name) ?? true);
}

/** A fingerprint of a receiver's options. It is stored unencrypted, so it is too short to identify a password. */
export function destinationOf(options: Readonly<Record<string, unknown>>): string {
  return sha256Hex(JSON.stringify(Object.entries(options).sort())).slice(0, 4);
}

/** A rule's labels and `owner` concern only jobs. */
export function clusterRecipients({ rules }: Rules, event: ClusterEvent | 'incident'): readonly string[] {
  return [...new Set(rules.flatMap(({ on, to }) => (on?.includes(event) ? to : [])))].filter((name) => name !== OWNER);
}

/** Returns the recipients of any event type for the notification's job, or every recipient if it is null. */
export function allRecipients(rules: Rules, message: JobNotification | null): readonly string[] {
  const all =
    message === null
      ? [...rules.receivers.keys(), ...rules.rules.flatMap(({ to }) => to.filter((name) => name.includes('@')))]
      : EVENT_TYPES.flatMap((happening) => recipientsOf(rules, { ...message, happening }));
  return [...new Set(all)];
}

/** Everything that a rule's `on` may list. */
export const RULE_EVENTS: readonly RuleEvent[] = [...EVENT_TYPES, ...CLUSTER_EVENT_NAMES];

/** Returns the subscriptions that the leader stores in the state. Recipients are dropped to keep the list short. */
export function storedSubscriptions(rules: Rules): readonly NotificationSubscription[] {
  const subscriptions = namedSubscriptions(rules).map(
    ({ to, ...subscription }): NotificationSubscription => (to === OWNER ? { ...subscription, to } : subscription),
  );
  return [...new Map(subscriptions.map((subscription) => [JSON.stringify(subscription), subscription])).values()];
}

function namedSubscriptions({ rules, receivers, ownersOn }: Rules): readonly NotificationSubscription[] {
  const fromRules = rules.flatMap(({ labels, on, to }) =>
    to.map((name): NotificationSubscription => {
      const { readers, happenings } = receivers.get(name) ?? EMAIL_DEFAULTS;
      return {
        labels,
        readers,
        happenings: on?.filter((event): event is Happening => !isClusterEvent(event)) ?? happenings,
        to: name,
      };
    }),
  );
  const subscribersOf = (event: Happening): readonly string[] =>
    fromRules.flatMap(({ to = '', happenings }) => (happenings.includes(event) ? to : []));
  const ofFailures = subscribersOf('failed');
  // A job that lists one of these in `notify.to` must not send it run events as well.
  const ofIncidents = subscribersOf('incident').filter((name) => !ofFailures.includes(name));
  const known = [...new Set([...receivers.keys(), ...ofIncidents])].map((receiver): NotificationSubscription => {
    const { readers, happenings } = receivers.get(receiver) ?? EMAIL_DEFAULTS;
    return { labels: {}, readers, happenings: ofIncidents.includes(receiver) ? ['incident'] : happenings, receiver };
  });
  const hasOwnerRule = ownersOn.length === 0 || rules.some(({ to }) => to.includes(OWNER));
  const ownerDefault: NotificationSubscription = {
    labels: {},
    readers: 'people',
    happenings: ownersOn,
    to: OWNER,
    isDefault: true,
  };
  // A job's `notify` turns the default off, and must not narrow what its owner gets.
  if (ownersOn.includes('problem'))
    known.push({ labels: {}, readers: 'people', happenings: ownersOn, receiver: OWNER });
  if (ownersOn.includes('incident'))
    known.push({ labels: {}, readers: 'people', happenings: ownersOn, receiver: OWNER, isDefault: true });
  return [...fromRules, ...known, ...(hasOwnerRule ? [] : [ownerDefault])];
}

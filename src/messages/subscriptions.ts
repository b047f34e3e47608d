/**
 * Decides who subscribes to a notification. Only notifications with a subscriber are stored. The replicated state
 * machine calls this code, so all servers must get the same results: any change needs a new feature level.
 */

import { OLD_DEFAULTS } from '../jobs/fields/defaults-field.ts';
import { findEmailAddresses, type Notify } from '../jobs/fields/notify.ts';
import { type Happening, PROBLEM_EVENTS, withIncludedEvents } from '../jobs/happening.ts';
import { hasTags } from '../jobs/placement/placement.ts';

/** One subscription from the servers' rules. The leader stores it in the state. */
export interface NotificationSubscription {
  readonly happenings: readonly Happening[];
  /** Labels that the job must have, in the syntax of tag selectors: `prod`, `prod|staging`, `!test`. */
  readonly labels: Readonly<Record<string, string>>;
  /** `people` get a limited number per hour, then a summary. `programs`, such as heartbeat monitors, get every one. */
  readonly readers: Audience;
  /** A receiver name, an email address, or `owner`. The replicated state keeps this field only if it is `owner`. */
  readonly to?: string;
  /** Applies only to jobs without a `notify` field. It covers problems; `happenings` are for jobs that await migration. */
  readonly isDefault?: true;
  /** Applies only to jobs whose `notify` field lists this receiver. */
  readonly receiver?: string;
}

/** The recipient that stands for a job's `owner_email`. */
export const OWNER = 'owner';

export type Audience = 'people' | 'programs';

/** The defaults for email addresses. */
export const EMAIL_DEFAULTS = { readers: 'people', happenings: PROBLEM_EVENTS } as const;

export interface NotifiedJob {
  readonly labels: Readonly<Record<string, string>>;
  readonly ownerEmail: string;
  readonly notify: Notify | null;
  readonly defaults?: number;
}

/** A notification's event type, plus the type that a summary covers (`summed`) or that a recovery ends (`endOf`). */
export interface Subject {
  readonly happening: Happening;
  readonly summed?: Happening | undefined;
  readonly endOf?: Happening | undefined;
  readonly impliedBy?: Happening | undefined;
}

type Match = Pick<NotificationSubscription, 'happenings' | 'readers' | 'to'>;

/**
 * Returns the subscriptions that match, from the servers' rules and the job's `notify` field. The state checks whether
 * there are any, so that a notification without recipients does not count towards the hourly limit. The notifier uses
 * them to find the recipients.
 */
export function matchingSubscriptions(
  subscriptions: readonly NotificationSubscription[],
  subject: Subject,
  job: NotifiedJob,
): readonly Match[] {
  const { notify, labels } = job;
  const { happening, summed = happening, endOf = summed, impliedBy } = subject;
  const applicable = subscriptions.filter(
    (subscription) =>
      subscription.receiver === undefined &&
      !(subscription.isDefault && notify !== null) &&
      hasTags(labels, Object.entries(subscription.labels)),
  );
  const fromRules =
    (job.defaults ?? OLD_DEFAULTS) !== OLD_DEFAULTS
      ? applicable.map((one) =>
          one.isDefault && !one.happenings.includes('problem') && !one.happenings.includes('incident')
            ? { ...one, ...EMAIL_DEFAULTS }
            : one,
        )
      : applicable;
  const hasOwner = findEmailAddresses(job.ownerEmail).length > 0;
  return [...fromRules, ...jobSubscriptions(subscriptions, notify)].filter(
    ({ to, happenings }) =>
      wants(happenings, summed) &&
      wants(happenings, endOf) &&
      !(impliedBy && happenings.includes(impliedBy)) &&
      (to !== OWNER || hasOwner),
  );
}

/** Subscribers to `missed` also get `waiting`: in both cases, a run has not started in time. */
export function wants(happenings: readonly Happening[], happening: Happening): boolean {
  return happenings.includes(happening) || (happening === 'waiting' && happenings.includes('missed'));
}

function jobSubscriptions(subscriptions: readonly NotificationSubscription[], notify: Notify | null): readonly Match[] {
  if (notify === null) return [];
  // A stored receiver that emails owners sets the default for all addresses.
  const email = subscriptions.find(
    ({ receiver, happenings, isDefault }) => receiver === OWNER && (isDefault || happenings.includes('problem')),
  );
  return (notify.to ?? [OWNER]).map((to) => {
    const { readers, happenings } = subscriptions.find(({ receiver }) => receiver === to) ?? email ?? EMAIL_DEFAULTS;
    return { to, readers, happenings: notify.on ? withIncludedEvents(notify.on) : happenings };
  });
}

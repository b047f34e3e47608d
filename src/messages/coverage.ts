/** Finds the problems that no notification would report. */

import { ATTENTION_KINDS, ATTENTION_TITLES, type AttentionKind } from '../jobs/attention.ts';
import type { Happening } from '../jobs/happening.ts';
import { ALL_PROBLEMS, INCIDENT_EVENTS } from '../jobs/happening.ts';
import { CLUSTER_EVENT_NAMES } from '../jobs/problems/cluster-events.ts';
import { clusterRecipients, type Rule, type RuleEvent, type Rules, storedSubscriptions } from './routing.ts';
import { wants } from './subscriptions.ts';

/** The problems that these events together report, without `problem` or `attention`. */
const OWN_EVENTS: Readonly<Partial<Record<AttentionKind, readonly Happening[]>>> = {
  'failed-workflow': ['failed', 'missed'],
  'failed-run': ['failed'],
  'missed-deadline': ['not-started', 'not-succeeded'],
  missed: ['missed'],
  'unretried-failures': ['failed'],
  'pending-approval': ['waiting'],
};

export function unreportedJobProblems(isSent: (event: Happening) => boolean): readonly string[] {
  if (isSent('incident') || isSent('problem') || isSent('attention')) return [];
  return ATTENTION_KINDS.filter((kind) => !OWN_EVENTS[kind]?.every(isSent)).map((kind) => ATTENTION_TITLES[kind]);
}

/** For the cluster, and for the jobs that `labels` selects, apart from their own `notify` and `owner_email`. */
export function unreportedProblems(rules: Rules, labels: Rule['labels']): readonly string[] {
  const events = storedSubscriptions(rules)
    .filter(({ to, receiver }) => (to ?? receiver) === undefined)
    .filter((one) => Object.entries(one.labels).every(([name, value]) => labels[name] === value))
    .flatMap(({ happenings }) => happenings);
  return [
    ...unreportedJobProblems((event) => wants(events, event)),
    ...(clusterRecipients(rules, 'cluster-problem').length + clusterRecipients(rules, 'incident').length === 0
      ? [CLUSTER_PROBLEMS]
      : []),
  ];
}

export const CLUSTER_PROBLEMS = 'cluster problems';

/** The value of `on` that adds all problems to these events. */
export function widened(events: readonly RuleEvent[]): string {
  const covered: readonly RuleEvent[] = [...INCIDENT_EVENTS, ...CLUSTER_EVENT_NAMES];
  return [ALL_PROBLEMS, ...events.filter((event) => !covered.includes(event))].join();
}

/** The value of `on` with incidents in place of the events that they cover. Undefined if it gets no failures. */
export function switchedToIncidents(events: readonly RuleEvent[]): string | undefined {
  if (events.includes('incident') || !events.includes('failed')) return undefined;
  return ['incident', ...events.filter((event) => event === 'started' || event === 'succeeded')].join();
}

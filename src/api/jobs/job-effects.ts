/** Predicts where a job would run and who would be notified, with the rules of the scheduler and the notifier. */
import { definedFields } from '../../base/defined-fields.ts';
import { timeLimitMs } from '../../jobs/executor-kinds/job-limits.ts';
import { findEmailAddresses } from '../../jobs/fields/notify.ts';
import type { Happening } from '../../jobs/happening.ts';
import type { Job } from '../../jobs/job.ts';
import { isCandidate, parseTags, wantedTargets } from '../../jobs/placement/placement.ts';
import type { Effects } from '../job-schemas.ts';
import type { ApiContext, NotificationPort } from '../request.ts';

const NODE_NAMES_MAX = 10;

export async function effectsOf({ backend, messages }: ApiContext, job: Job): Promise<Effects> {
  const [members] = await Promise.all([backend.cluster.members(), messages.load(backend.tokens.recordsIndex())]);
  const nodes = members.items.filter(
    (node) => node.isAlive && !node.isDrained && !node.isDiskFull && isCandidate(node, job),
  );
  const tags = parseTags(job.tags);
  const { defaultTargets } = backend.cluster.facts();
  return {
    targets: wantedTargets(tags.type === 'tags' ? tags.count : null, job.targets, defaultTargets),
    node_count: nodes.length,
    nodes: nodes.slice(0, NODE_NAMES_MAX).map(({ name }) => name),
    ...definedFields({ timeout_ms: timeLimitMs(job) }),
    recipients: problemRecipients(messages, job),
    receivers: messages.hidesChannels ? [] : messages.receivers(),
  };
}

function problemRecipients(messages: NotificationPort, job: Job): Effects['recipients'] {
  const eventsByName = new Map<string, readonly Happening[]>();
  for (const event of possibleProblems(job))
    for (const name of messages.recipients(job, event))
      eventsByName.set(name, [...(eventsByName.get(name) ?? []), event]);
  const own = [...(job.notify?.to ?? []), ...findEmailAddresses(job.ownerEmail)];
  return [...eventsByName].map(([name, events]) => ({
    name: messages.hidesChannels && !own.includes(name) ? null : name,
    events,
    ...definedFields({ undeliverable: whyUndeliverable(messages, name) }),
  }));
}

function possibleProblems({ mustStartWithinMs, mustSucceedBy }: Job): readonly Happening[] {
  const events: Happening[] = ['failed', 'missed', 'waiting', 'slow', 'attention', 'problem', 'incident'];
  if (mustStartWithinMs !== null) events.push('not-started');
  if (mustSucceedBy !== null) events.push('not-succeeded');
  return events;
}

function whyUndeliverable({ receivers, hasMail }: NotificationPort, name: string): string | undefined {
  if (receivers().includes(name)) return undefined;
  if (!name.includes('@')) return 'no such receiver';
  return hasMail() ? undefined : 'no mail server';
}

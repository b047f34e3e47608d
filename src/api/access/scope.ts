/** Tests against a token's scope (`TokenLimits`): its jobs, nodes, users, secrets, limits and NATS subjects. */

import type { Job } from '../../jobs/job.ts';
import { parseTags, type Tags, tagsOfNode } from '../../jobs/placement/placement.ts';
import { mentionsSecrets } from '../../jobs/secrets/references.ts';
import { isSubjectWithin } from '../../jobs/subjects.ts';
import { consumedSubjects } from '../../jobs/triggers.ts';
import type { TokenLimits } from '../../scheduler/state/model/record-rows.ts';
import type { JobScopeFields } from '../state/job-filters.ts';

export function coversJob(
  { jobs, labels = {}, nodes = {} }: TokenLimits,
  { name, metadata, tags }: JobScopeFields,
): boolean {
  if (jobs !== undefined && !jobs.some((pattern) => matchesGlob(name, pattern))) return false;
  if (!hasAll(metadata, labels)) return false;
  if (Object.keys(nodes).length === 0) return true;
  const asked = parseTags(tags);
  return asked.type === 'tags' && hasAll(asked.conditions, nodes);
}

/** Glob match in which `*` matches any text. Runs in one pass, without backtracking. */
export function matchesGlob(name: string, pattern: string): boolean {
  const [first = '', ...rest] = pattern.split('*');
  const last = rest.pop();
  if (last === undefined) return name === pattern;
  const end = name.length - last.length;
  if (end < first.length || !name.startsWith(first) || !name.endsWith(last)) return false;
  let from = first.length;
  for (const part of rest) {
    const found = name.indexOf(part, from);
    if (found < 0 || found + part.length > end) return false;
    from = found + part.length;
  }
  return true;
}

/** Whether the token allows the job's `su` user. Running as the node's own user is always allowed. */
export function mayRunAs(
  { su = [] }: TokenLimits,
  { executor, executorConfig }: Pick<Job, 'executor' | 'executorConfig'>,
): boolean {
  const user = executor === 'shell' ? String(executorConfig?.['su'] ?? '') : '';
  return user === '' || su.includes(user);
}

export function coversSecret({ secrets = [] }: TokenLimits, name: string): boolean {
  return secrets.some((pattern) => matchesGlob(name, pattern));
}

export function coversLimit({ limits }: TokenLimits, name: string): boolean {
  return limits === undefined || limits.some((pattern) => matchesGlob(name, pattern));
}

/** Returns a subject that the job subscribes or publishes to, and that is outside the token's `subjects`. */
export function foreignSubject({ subjects }: TokenLimits, job: Job): string | undefined {
  if (subjects === undefined) return undefined;
  const published = job.executor === 'nats' ? [String(job.executorConfig?.['subject'] ?? '')] : [];
  // A secret's value is unknown here, and can change.
  if (mentionsSecrets(published)) return published[0];
  return [...consumedSubjects(job), ...published].find(
    (subject) => !subjects.some((pattern) => isSubjectWithin(subject, pattern)),
  );
}

/** Whether the token may drain the node. This requires a `nodes` scope that the node matches. */
export function coversNode({ nodes }: TokenLimits, node: Parameters<typeof tagsOfNode>[0]): boolean {
  return nodes !== undefined && hasAll(tagsOfNode(node), nodes);
}

/** Whether the scope covers every job with this label, including future ones. */
export function coversLabel(
  { jobs, labels = {}, nodes }: TokenLimits,
  [name, value]: readonly [string, string],
): boolean {
  const others = Object.entries(labels).some((label) => label[0] !== name || label[1] !== value);
  return jobs === undefined && nodes === undefined && !others;
}

function hasAll(owned: Tags | null, wanted: Tags): boolean {
  return Object.entries(wanted).every(
    ([key, value]) => owned !== null && Object.hasOwn(owned, key) && owned[key] === value,
  );
}

/** Describes a scope, such as `jobs backup-* with label team=db`. */
export function describeScope({ jobs, labels = {}, nodes = {} }: TokenLimits): string {
  const named = jobs === undefined ? 'jobs' : `jobs ${jobs.join(', ')}`;
  const pairs = (map: Tags): string =>
    Object.entries(map)
      .map((pair) => pair.join('='))
      .join(', ');
  const labelled = Object.keys(labels).length === 0 ? '' : ` with label ${pairs(labels)}`;
  return `${named}${labelled}${Object.keys(nodes).length === 0 ? '' : ` that ask for nodes with ${pairs(nodes)}`}`;
}

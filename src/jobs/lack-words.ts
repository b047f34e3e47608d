/** Why a run waits, or nothing could run at a time: the nodes that it lacked, or the shared limits and the runs that hold them. */
import type { LiveNode } from './job-check.ts';
import { reasonWords, WAIT_WORDS } from './outcome-words.ts';
import { matchesTags, parseTags, type Tags } from './placement.ts';
import type { Lack } from './run.ts';

/** What the leader noted of the nodes when it had no place for the run, and what says which tags were missing. */
export interface Lacking {
  readonly lack: Lack | undefined;
  /** Of the job, with their counts. */
  readonly tags: Tags | null;
  /** Of the job. Absent: it is not known, and told like most. */
  readonly executor?: string;
  /** The only one that may run it. Absent: any that matches. */
  readonly node?: string;
  /** Null: this server has not looked yet. */
  readonly nodes: readonly Pick<LiveNode, 'tags'>[] | null;
  /** Shared limits that have too few free units for the job. Absent: nobody has looked. */
  readonly limits?: readonly FullLimit[];
  /** What holds the run in the line: somebody has paused or disabled its job, or the job must not run now. Absent: nothing does. */
  readonly heldBy?: 'paused' | 'disabled' | 'blackout' | 'quarantined';
  /** Other jobs that have not ended as the run needs it. Absent: it waits for none. */
  readonly parents?: readonly string[];
}

export interface FullLimit {
  readonly name: string;
  /** Such as `100/minute`, where not the units are taken, but as many as may begin in that time have begun. Absent: the units are. */
  readonly rate?: string;
  /** Runs that hold its units, as far as the reader may know of them. */
  readonly holders: readonly { readonly run: string; readonly job: string }[];
}

/** Behind "waits": what a pending run waits for. */
export function waitWords(reason: string, lacking: Lacking): string {
  const { limits = [], heldBy, parents = [], node, lack } = lacking;
  if (heldBy !== undefined) return WAIT_WORDS[heldBy];
  if (parents.length > 0) return `for the end of ${parents.join(' and ')}`;
  if (limits.length > 0) return limits.map(limitWords).join(' and ');
  if (node !== undefined && reason !== 'overlap') return `for a free slot on ${node}, which alone may run it`;
  const isNoneAble = lack !== undefined && lack.matching === (lack.incapable ?? 0);
  const place = isNoneAble ? 'for a node' : 'for a node with a free slot';
  return `${(WAIT_WORDS as Readonly<Record<string, string>>)[reason] ?? place}${lackWords(lacking)}`;
}

const HOLDERS_MAX = 3;

function limitWords({ name, rate, holders }: FullLimit): string {
  if (rate !== undefined) return `for the rate of the limit ${name}, ${rate}`;
  if (holders.length === 0) return `for units of the limit ${name}`;
  const shown = holders.slice(0, HOLDERS_MAX).map(({ run, job }) => `run ${run} of job ${job}`);
  const more = holders.length > HOLDERS_MAX ? [`${holders.length - HOLDERS_MAX} more`] : [];
  return `for units of the limit ${name}, held by ${[...shown, ...more].join(' and ')}`;
}

/** Of a time that was missed or skipped, or of a run that nothing could start. */
export function missWords(reason: string, lacking: Lacking): string {
  const { matching = 1, incapable } = lacking.lack ?? {};
  if (matching === 0 && reason === 'no-target') return missingTags(lacking);
  if (matching === incapable && reason === 'no-target') return noExecutor(lacking);
  const { parents = [] } = lacking;
  if (reason === 'parents') return `${reasonWords(reason)}${parents.length === 0 ? '' : `: ${parents.join(' or ')}`}`;
  const [limit, ...others] = lacking.limits ?? [];
  if (reason === 'limit' && limit !== undefined && others.length === 0)
    return `too few units of the limit ${limit.name} were free for it in time (start_within)`;
  return `${reasonWords(reason)}${lackWords(lacking)}`;
}

/** Behind what a run waits for, or has waited for. */
export function lackWords(lacking: Lacking): string {
  if (lacking.lack === undefined) return '';
  const { matching, full, drained, incapable = 0 } = lacking.lack;
  if (matching === 0) return `: ${missingTags(lacking)}`;
  if (matching === incapable) return `: ${noExecutor(lacking)}`;
  const parts = [
    ...(full === 0 ? [] : [`${full} full`]),
    ...(drained === 0 ? [] : [`${drained} drained`]),
    ...(incapable === 0 ? [] : [`${incapable} without its executor`]),
  ];
  const nodes = `${matching} ${matching === 1 ? 'node' : 'nodes'} had its tags`;
  const last = parts.pop();
  return `: ${nodes}${last === undefined ? '' : `, ${parts.length === 0 ? '' : `${parts.join(', ')} and `}${last}`}`;
}

function noExecutor({ executor }: Lacking): string {
  if (executor === 'worker') return 'no program that works for the job was there';
  return 'no node that was there had the executor of the job';
}

/** Of several tags those that no node has now, if there are such: the others are not to blame. */
function missingTags({ tags, nodes }: Lacking): string {
  const parsed = parseTags(tags);
  const wanted = parsed.type === 'tags' ? Object.entries(parsed.conditions) : [];
  if (wanted.length === 0) return 'no node with slots was there';
  const missing = wanted.filter(([tag, value]) => !nodes?.some((node) => matchesTags(node, { [tag]: value })));
  const named = missing.length === 0 || nodes === null ? wanted : missing;
  const text = named.map(([tag, value]) => `${tag}=${value}`).join(' and ');
  return `no node matched the ${named.length === 1 ? 'tag' : 'tags'} ${text}`;
}

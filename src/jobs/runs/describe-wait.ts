/** Explains why a run is waiting or was missed: which nodes were unavailable, or which limits were exhausted. */

import type { LiveNode } from '../job-check.ts';
import { type Pause, reasonSuffix } from '../pause.ts';
import { matchesTags, parseTags, type Tags } from '../placement/placement.ts';
import { describeTypes } from '../placement/worker-types.ts';
import type { NodeShortage } from '../run.ts';
import { type Blocker, isHeldBy, lacksDiskSpace } from './blockers.ts';
import { describeReason, WAIT_DESCRIPTIONS } from './describe-outcome.ts';

/** What the leader recorded when no node could take the run (`lack`), plus the context needed to explain it. */
export interface WaitContext {
  readonly lack: NodeShortage | undefined;
  /** The job's tags, including their counts. */
  readonly tags: Tags | null;
  /** The job's executor. If absent, generic wording is used. */
  readonly executor?: string;
  /** The node that the run is pinned to, if any. */
  readonly node?: string;
  /** Null if this server does not know the live nodes yet. */
  readonly nodes: readonly Pick<LiveNode, 'tags'>[] | null;
  /** Concurrency limits with too few free units for the job. Absent if they were not checked. */
  readonly limits?: readonly ExhaustedLimit[];
  /** What blocks the run now. Absent if it has ended, or if only its recorded reason is known. */
  readonly blocker?: Blocker;
  /** The pause of the run's type, if that holds it. */
  readonly typePause?: Pause | undefined;
  /** Parent jobs that have not yet finished with the required outcome. */
  readonly parents?: readonly string[];
}

import type { RunOptions } from './enqueue-options.ts';

export interface ExhaustedLimit {
  readonly name: string;
  /** Set (such as `100/minute`) if the rate limit is exhausted, rather than the units. */
  readonly rate?: string;
  /** The runs that hold its units, limited to those that the caller may see. */
  readonly holders: readonly { readonly run: string; readonly job: string }[];
}

/** Returns what a pending run is waiting for, as a phrase to follow "waits". */
export function describeWait(reason: string, context: WaitContext): string {
  const { limits = [], blocker, parents = [], node, lack, typePause } = context;
  if (typePause !== undefined)
    return `for the type ${typePause.runType} to be resumed${reasonSuffix(typePause.reason)}`;
  if (isHeldBy(blocker) || blocker === 'overlap') return WAIT_DESCRIPTIONS[blocker];
  if (blocker === 'concurrency_key') return 'for its turn among the runs with its concurrency key';
  if (blocker === 'purged') return 'to be cancelled, because its queue is being purged';
  if (parents.length > 0) return `for ${parents.join(' and ')} to finish`;
  if (limits.length > 0) return limits.map(describeLimitWait).join(' and ');
  if (lack?.runType !== undefined) return `for a worker that takes ${describeTypes([lack.runType])}`;
  const wanted = lack !== undefined && lacksDiskSpace(lack) ? 'free disk space' : 'a free slot';
  if (node !== undefined && reason !== 'overlap') return `for ${wanted} on ${node}, to which it is pinned`;
  const isNoneAble = lack !== undefined && lack.matching === (lack.incapable ?? 0);
  const place = isNoneAble ? 'for a node' : `for a node with ${wanted}`;
  const recorded = blocker === undefined ? (WAIT_DESCRIPTIONS as Readonly<Record<string, string>>)[reason] : undefined;
  return `${recorded ?? place}${describeNodeShortage(context)}`;
}

/** How many holders of a limit are shown. */
export const HOLDERS_MAX = 3;

function describeLimitWait({ name, rate, holders }: ExhaustedLimit): string {
  if (rate !== undefined) return `for the rate limit ${name}, ${rate}`;
  if (holders.length === 0) return `for units of the limit ${name}`;
  const shown = holders.slice(0, HOLDERS_MAX).map(({ run, job }) => `run ${run} of job ${job}`);
  const more = holders.length > HOLDERS_MAX ? [`${holders.length - HOLDERS_MAX} more`] : [];
  return `for units of the limit ${name}, held by ${[...shown, ...more].join(' and ')}`;
}

/** Explains a missed or skipped scheduled time, or a run that could not start. */
export function describeMiss(reason: string, context: WaitContext): string {
  const { matching = 1, incapable, lostNode, runType } = context.lack ?? {};
  if (runType !== undefined && reason === 'no-target') return noWorkerFor(runType);
  if (lostNode !== undefined && reason === 'no-target') return describeLostAgent(lostNode);
  if (matching === 0 && reason === 'no-target') return missingTags(context);
  if (matching === incapable && reason === 'no-target') return noExecutor(context);
  if (context.lack !== undefined && lacksDiskSpace(context.lack) && reason === 'no-target')
    return `no node had free disk space for it in time (start_within)${describeNodeShortage(context)}`;
  const { parents = [] } = context;
  if (reason === 'parents')
    return `${describeReason(reason)}${parents.length === 0 ? '' : `: ${parents.join(' or ')}`}`;
  const [limit, ...others] = context.limits ?? [];
  if (reason === 'limit' && limit !== undefined && others.length === 0)
    return `the limit ${limit.name} did not have enough free units in time (start_within)`;
  return `${describeReason(reason)}${describeNodeShortage(context)}`;
}

/** Like `describeMiss`, for a run. Of a scheduled time, `expired` means that the schedule had ended. */
export function describeMissedRun(
  { reason, options }: { readonly reason: string; readonly options?: RunOptions },
  context: WaitContext,
): string {
  if (reason !== 'expired') return describeMiss(reason, context);
  if (options?.expiresInMs !== undefined)
    return `it expired: its next attempt could not start within its ${options.startWithinMs === undefined ? '' : 'start_within or '}expires_in`;
  return 'it expired: its first attempt did not start within its own start_within';
}

/** Returns a suffix that explains why no node was available, or ''. */
export function describeNodeShortage(context: WaitContext): string {
  if (context.lack === undefined) return '';
  const { matching, full, drained, incapable = 0, diskFull = 0, lostNode, runType } = context.lack;
  if (runType !== undefined) return `: ${noWorkerFor(runType)}`;
  if (lostNode !== undefined) return `: ${describeLostAgent(lostNode)}`;
  if (matching === 0) return `: ${missingTags(context)}`;
  if (matching === incapable) return `: ${noExecutor(context)}`;
  const parts = [
    ...(full === diskFull ? [] : [`${full - diskFull} full`]),
    ...(diskFull === 0 ? [] : [`${diskFull} with a full disk`]),
    ...(drained === 0 ? [] : [`${drained} drained`]),
    ...(incapable === 0 ? [] : [`${incapable} without its executor`]),
  ];
  const nodes = `${matching} ${matching === 1 ? 'node' : 'nodes'} matched`;
  const last = parts.pop();
  return `: ${nodes}${last === undefined ? '' : `, ${parts.length === 0 ? '' : `${parts.join(', ')} and `}${last}`}`;
}

export function describeLostAgent(name: string): string {
  return `node ${name} was unavailable`;
}

function noWorkerFor(runType: string): string {
  return `no connected worker took ${describeTypes([runType])}`;
}

function noExecutor({ executor }: WaitContext): string {
  if (executor === 'worker') return 'no worker program was connected for the job';
  return 'no online node had the required executor';
}

function missingTags(context: WaitContext): string {
  const tags = unmatchedTags(context);
  if (tags.length === 0) return 'no node with slots was online';
  return `no node matched the ${tags.length === 1 ? 'tag' : 'tags'} ${tags.join(' and ')}`;
}

/** Lists only the tags that no node currently has, if there are any; otherwise all required tags. */
export function unmatchedTags({ tags, nodes }: WaitContext): readonly string[] {
  const parsed = parseTags(tags);
  const wanted = parsed.type === 'tags' ? Object.entries(parsed.conditions) : [];
  const missing = wanted.filter(([tag, value]) => !nodes?.some((node) => matchesTags(node, { [tag]: value })));
  const named = missing.length === 0 || nodes === null ? wanted : missing;
  return named.map(([tag, value]) => `${tag}=${value}`);
}

/** Placement selects the nodes for a run, from the job's `targets` and tags. In the tag `web:2`, 2 is the count. */
import type { ValidationError } from '../../base/errors.ts';
import type { Random } from '../../base/random.ts';
import type { Job } from '../job.ts';
import { type HasExecutors, hasExecutor } from './node-executors.ts';

export type Tags = Readonly<Record<string, string>>;

export interface ParsedTags {
  readonly type: 'tags';
  /** The tags without their counts. A node must match all of them. */
  readonly conditions: Tags;
  /** The smallest count, or null if no tag has one. */
  readonly count: number | null;
}

export interface PlacementNode {
  readonly nodeId: string;
  readonly name: string;
  readonly tags: Tags;
  /** Total slots. A node with none is never a candidate. */
  readonly slots: number;
  readonly freeSlots: number;
  readonly isLive: boolean;
  /** True if a new leader has not heard from the node yet, but expects to at any moment. */
  readonly isAwaited: boolean;
}

const COUNT_MAX = 1_000;

/** A value may end in `:<count>`. A non-numeric count is an error, whereas Dkron runs such a job nowhere. */
export function parseTags(tags: Job['tags']): ParsedTags | { readonly type: 'fault'; readonly fault: ValidationError } {
  const conditions: [string, string][] = [];
  let count: number | null = null;
  for (const [key, text] of Object.entries(tags ?? {})) {
    const colon = text.lastIndexOf(':');
    if (colon < 0) {
      conditions.push([key, text]);
      continue;
    }
    const countText = text.slice(colon + 1);
    const wanted = /^[0-9]{1,4}$/.test(countText) ? Number(countText) : 0;
    if (wanted < 1 || wanted > COUNT_MAX) {
      const message = `the count after the last ':' must be 1 to ${COUNT_MAX}, not '${countText.slice(0, 40)}'`;
      return {
        type: 'fault',
        fault: {
          field: `tags.${key}`,
          value: text,
          allowed: `a value, or <value>:<count from 1 to ${COUNT_MAX}>`,
          message,
        },
      };
    }
    conditions.push([key, text.slice(0, colon)]);
    count = Math.min(count ?? wanted, wanted);
  }
  return { type: 'tags', conditions: Object.fromEntries(conditions), count };
}

/** Returns a node's configured tags plus the built-in `server` and `version`, which take precedence. */
export function tagsOfNode(node: { readonly tags: Tags; readonly isServer: boolean; readonly version: string }): Tags {
  return { ...node.tags, server: String(node.isServer), version: node.version };
}

export function matchesTags(node: { readonly tags: Tags }, conditions: Tags): boolean {
  return hasTags(node.tags, Object.entries(conditions));
}

export function hasTags(tags: Tags, wanted: readonly (readonly [string, string])[]): boolean {
  return wanted.every(([key, value]) => matchesSelector(Object.hasOwn(tags, key) ? tags[key] : undefined, value));
}

/** Whether a run on all nodes would include this node if it were live and had a free slot. */
export function isCandidate(
  node: Parameters<typeof tagsOfNode>[0] & Pick<PlacementNode, 'slots'> & HasExecutors,
  job: Pick<Job, 'tags' | 'executor' | 'name'>,
): boolean {
  const parsed = parseTags(job.tags);
  if (parsed.type === 'fault' || node.slots === 0) return false;
  if (!hasExecutor(node, job)) return false;
  return hasTags(tagsOfNode(node), Object.entries(parsed.conditions));
}

/** Returns the smaller of the tag count and `targets`, or the cluster default if the job sets neither. */
export function wantedTargets(
  count: number | null,
  targets: Job['targets'],
  defaultTargets: number | 'all',
): number | 'all' {
  if (count === null) return targets ?? defaultTargets;
  return typeof targets === 'number' ? Math.min(count, targets) : count;
}

export function runsOnAllNodes(
  { tags, targets }: Pick<Job, 'tags' | 'targets'>,
  defaultTargets: number | 'all',
): boolean {
  const parsed = parseTags(tags);
  return parsed.type === 'tags' && wantedTargets(parsed.count, targets, defaultTargets) === 'all';
}

export function hasOneTarget(
  { tags, targets }: Pick<Job, 'tags' | 'targets'>,
  defaultTargets: number | 'all',
): boolean {
  const parsed = parseTags(tags);
  return parsed.type === 'tags' && wantedTargets(parsed.count, targets, defaultTargets) === 1;
}

const SELECTOR_SYNTAX = '<value>, <value>|<value>, !<value> or !<value>|<value>';
const SHOWN_MAX = 200;

/**
 * Matches a node's tag `value` (undefined if it lacks the tag) against a selector: `web` (this value), `web|db` (any of
 * them), `!web` or `!web|db` (none of them, or no such tag). An exact match always succeeds, because values may contain
 * `|` and `!`.
 */
export function matchesSelector(value: string | undefined, wanted: string): boolean {
  if (value === wanted) return true;
  if (wanted.startsWith('!')) return value === undefined || !wanted.slice(1).split('|').includes(value);
  return value !== undefined && wanted.includes('|') && wanted.split('|').includes(value);
}

/** Validates a tag selector whose count has been removed. */
export function validateSelector(tag: string, wanted: string): ValidationError | null {
  const isNot = wanted.startsWith('!');
  const values = (isNot ? wanted.slice(1) : wanted).split('|');
  const message = selectorProblem(values, isNot);
  if (message === null) return null;
  return { field: `tags.${tag}`, value: wanted.slice(0, SHOWN_MAX), allowed: SELECTOR_SYNTAX, message };
}

function selectorProblem(values: readonly string[], isNot: boolean): string | null {
  if (isNot && values.length === 1 && values[0] === '') return "a value must follow the '!'";
  // The empty string on its own is a valid tag value.
  if (values.length > 1 && values.includes('')) return "there must be a value on both sides of each '|'";
  if (values.some((value) => value.startsWith('!')))
    return "'!' may appear only once, at the start, and applies to all values";
  return null;
}

/** The result of placing a run. A run waits for all its targets rather than start on fewer nodes than it could have. */
export type Placement =
  /** One distinct node per target, those with the most free slots first. */
  | { readonly type: 'placed'; readonly nodes: readonly string[] }
  | { readonly type: 'no-target' }
  /** Enough nodes match, but too few have a free slot. */
  | { readonly type: 'no-slot' }
  /** The run would exceed `RUN_TARGETS_MAX`. */
  | { readonly type: 'too-many' };

/** All targets of a run are stored in one log entry, which can hold about 8,000. */
export const RUN_TARGETS_MAX = 5_000;

/**
 * Chooses among the nodes that may take the run. For `all`, every live one becomes a target as soon as one has a free
 * slot. A full node does not block the others: it refuses its attempt and gets it again later. For a number, picks the
 * nodes with the most free slots, breaking ties at random; if there are fewer, all of them are used. The run waits for
 * awaited nodes that it needs.
 */
export function placeRun(nodes: readonly PlacementNode[], wanted: number | 'all', random: Random): Placement {
  const candidates = nodes.filter((node) => (node.isLive || node.isAwaited) && node.slots > 0);
  if (!candidates.some((node) => node.isLive)) return { type: 'no-target' };
  const number = wanted === 'all' ? candidates.length : Math.min(wanted, candidates.length);
  if (number > RUN_TARGETS_MAX) return { type: 'too-many' };
  const live = candidates.filter((node) => node.isLive);
  const free = live.filter((node) => node.freeSlots > 0);
  const chosen = wanted === 'all' && free.length > 0 ? live : free;
  if (chosen.length < number) return { type: 'no-slot' };
  return { type: 'placed', nodes: takeEmptiest(chosen, number, random) };
}

/** Avoids a full sort, because there may be thousands of nodes and this is called for every run. */
function takeEmptiest(nodes: readonly PlacementNode[], number: number, random: Random): readonly string[] {
  const byFreeSlots = new Map<number, string[]>();
  for (const { nodeId, freeSlots } of nodes) {
    const alike = byFreeSlots.get(freeSlots);
    if (alike === undefined) byFreeSlots.set(freeSlots, [nodeId]);
    else alike.push(nodeId);
  }
  const taken: string[] = [];
  while (taken.length < number) {
    const most = Math.max(...byFreeSlots.keys());
    const alike = byFreeSlots.get(most) ?? [];
    byFreeSlots.delete(most);
    taken.push(...sample(alike, Math.min(number - taken.length, alike.length), random));
  }
  return taken;
}

/** Picks `number` items uniformly at random with a partial Fisher-Yates shuffle. */
function sample(items: string[], number: number, random: Random): readonly string[] {
  for (let index = 0; index < number; index += 1) {
    const chosen = index + Math.floor(random() * (items.length - index));
    const item = items[chosen] as string;
    items[chosen] = items[index] as string;
    items[index] = item;
  }
  return items.slice(0, number);
}

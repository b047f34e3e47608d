/** Groups the matching runs of one step by a field. */

import { cacheLast } from '../../base/cache-last.ts';
import { MINUTE_MS } from '../../base/time-units.ts';
import { hasError } from '../../jobs/runs/fingerprint.ts';
import { writeInstantIn } from '../../jobs/schedule/time/instant.ts';
import { errorGroupOf, groupsOf } from '../../scheduler/state/failures/error-groups.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { AttemptRow, NodeRow } from '../../scheduler/state/model/rows.ts';
import type { RunRow } from '../../scheduler/state/model/run-row.ts';
import { attemptsOf, errorGroupIdOf, headerOf, ROW_VALUES, timeOf } from '../runs/run-fields.ts';
import type { CountBy } from './definitions.ts';
import type { Selection } from './scan.ts';
import type { Match } from './scan-step.ts';
import type { CountGroup } from './schemas.ts';

type Group = { -readonly [Field in keyof CountGroup]: CountGroup[Field] };

/** A step ends at this size rather than drop groups, so that sums are exact and the response fits a NATS message. */
const BYTES_MAX = 400_000;

export class CountGroups {
  readonly #field: CountBy['field'];
  readonly #valueOf: (row: RunRow, match: Match) => string | undefined;
  readonly #groups = new Map<string | null, Group>();
  #bytes = 0;

  constructor({ field, name }: CountBy, { visible, zone }: Selection) {
    const writeMinute = cacheLast((minute: number) => writeInstantIn(minute * MINUTE_MS, zone));
    const localTime = (row: RunRow): string => writeMinute(Math.floor(timeOf(row) / MINUTE_MS));
    const readers: Record<CountBy['field'], (row: RunRow, match: Match) => string | undefined> = {
      ...ROW_VALUES,
      job: (_row, { job }) => job.name,
      label: (_row, { job: { metadata } }) =>
        metadata !== null && Object.hasOwn(metadata, name) ? metadata[name] : undefined,
      phase: (row) => row.phase,
      hour: (row) => localTime(row).replace(/:\d\d/, ':00'),
      day: (row) => localTime(row).slice(0, 10),
      header: (row) => headerOf(row, name, visible),
      node: (row) => row.attempt?.nodeName,
      group: (row, { reader }) => errorGroupIdOf(reader, row),
    };
    this.#field = field;
    this.#valueOf = readers[field];
  }

  /** Returns whether there is room for more. */
  add(match: Match): boolean {
    const attempts = attemptsOf(match.reader, match.row);
    if (this.#field === 'node' && attempts.length > 1)
      for (const [name, own] of byNode(attempts)) this.#count(name, match, own);
    else this.#count(this.#valueOf(match.row, match) || null, match, attempts);
    return this.#bytes < BYTES_MAX;
  }

  largestFirst(): readonly CountGroup[] {
    return [...this.#groups.values()].sort((left, right) => right.count - left.count);
  }

  #count(value: string | null, match: Match, attempts: readonly AttemptRow[]): void {
    let group = this.#groups.get(value);
    if (group === undefined) {
      const description = value && this.#describe(value, match, attempts.at(-1));
      group = { value, count: 0, failed_attempts: 0, ...(description ? { description } : {}) };
      this.#groups.set(value, group);
      this.#bytes += Buffer.byteLength(JSON.stringify(group));
    }
    group.count += 1;
    group.failed_attempts += attempts.filter(({ state }) => hasError(state)).length;
  }

  #describe(value: string, { reader, job, row }: Match, attempt: AttemptRow | undefined): string | undefined {
    if (this.#field === 'node') return describeNode(attempt && reader.get(keys.node(attempt.node)));
    if (this.#field !== 'group') return undefined;
    const stored = groupsOf(reader, job.uid).find(({ id }) => id === value);
    const { error, type } = stored ?? { error: errorGroupOf(reader, row).pattern, type: row.options?.type };
    return type === undefined ? error : `${type}: ${error}`;
  }
}

/** A worker's `version` is that of its server, so only its tags can tell the versions of an application apart. */
function describeNode(node: NodeRow | undefined): string | undefined {
  if (node?.via === undefined) return node?.version;
  return Object.entries(node.tags)
    .map(([name, value]) => `${name}=${value}`)
    .join(' ');
}

function byNode(attempts: readonly AttemptRow[]): ReadonlyMap<string, readonly AttemptRow[]> {
  const nodes = new Map(attempts.map(({ nodeName }): [string, AttemptRow[]] => [nodeName, []]));
  for (const attempt of attempts) nodes.get(attempt.nodeName)?.push(attempt);
  return nodes;
}

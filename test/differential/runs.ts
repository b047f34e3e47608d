/** The runs of a sequence, as the API lists them. */
import assert from 'node:assert/strict';
import type { Server } from './server.ts';

export interface Run {
  readonly id: string;
  readonly job: string;
  readonly group: string;
  readonly cause: string;
  readonly state: string;
  readonly finished_at: string | null;
  readonly blocked_by?: string;
  readonly begins_at?: string;
  readonly next_try_at?: string;
  readonly stopped_by?: string;
  readonly updated_by?: string;
  readonly retried_as?: string;
  readonly priority?: number;
  readonly workflow?: string;
}

const STATES = 'delayed,pending,running,succeeded,partially-failed,failed,cancelled,missed';
/** Sequences use delays that end at once, and delays of an hour or more, which never end during a test. */
const IMMINENT_MS = 600_000;

/** Sorted by job and creation, because the API's order depends on which times fall into the same millisecond. */
export async function listRuns(server: Server, prefix: string): Promise<readonly Run[]> {
  const path = `/v1/runs?q=${prefix}&state=${STATES}&limit=1000`;
  const runs: Run[] = [];
  for (let cursor: string | null = ''; cursor !== null;) {
    const page: Page = (await server.send<Page>({ method: 'GET', path: `${path}&cursor=${cursor}` })).body;
    assert.ok(page.items, JSON.stringify(page));
    runs.push(...page.items);
    cursor = page.next;
  }
  return runs.sort((left, right) => left.job.localeCompare(right.job) || left.group.localeCompare(right.group));
}

interface Page {
  readonly items?: readonly Run[];
  readonly next: string | null;
}

export function isWaitingForWorker({ blocked_by: blocker }: Run): boolean {
  return blocker === 'executor' || blocker === 'node' || blocker === 'slot';
}

/** Whether the server is about to change the run without a request. */
export function isChanging({ blocked_by: blocker, begins_at: startsAt, next_try_at: retriesAt }: Run): boolean {
  const due = blocker === 'time' ? startsAt : blocker === 'backoff' ? retriesAt : undefined;
  return blocker === 'purged' || (due !== undefined && Date.parse(due) < Date.now() + IMMINENT_MS);
}

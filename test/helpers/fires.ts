/**
 * Reads a job's scheduled times from the API, and checks that each has exactly one outcome. A "fire" is the API's
 * record of the outcome of one scheduled time, or of a range of them.
 */
import assert from 'node:assert/strict';
import type { DevNode } from './dev-node.ts';

export interface Fire {
  readonly outcome: string;
  readonly reason?: string;
  readonly run?: string;
  readonly scheduled_at?: string;
  readonly lateness_ms?: number | null;
  readonly first?: string;
  readonly last?: string;
  readonly count?: number;
  readonly made_up?: boolean;
}

/** A node, or a whole cluster. */
export type ApiClient = Pick<DevNode, 'call'>;

/** Returns all fires, oldest first, from any server. */
export async function readFires(api: ApiClient, job: string): Promise<readonly Fire[]> {
  const fires: Fire[] = [];
  let cursor = '';
  do {
    const page = await api.call('GET', `/v1/jobs/${job}/fires?consistent=true&limit=1000&cursor=${cursor}`);
    assert.equal(page.status, 200, page.text);
    fires.push(...(page.body['items'] as Fire[]));
    cursor = String(page.body['next'] ?? '');
  } while (cursor !== '');
  return fires.toReversed();
}

/** The first scheduled time of a job that fires each second, from its put response. `next` may already be later. */
export function firstSecondMs(job: Readonly<Record<string, unknown>>): number {
  return Math.floor(Date.parse(String(job['created_at'])) / 1_000) * 1_000 + 1_000;
}

/** Checks that each scheduled time in the range belongs to exactly one fire. */
export function assertNoGaps(fires: readonly Fire[], firstMs: number, lastMs: number, intervalMs = 1_000): void {
  let dueMs = firstMs;
  for (const fire of fires) {
    const { outcome, scheduled_at: scheduledAt, first = scheduledAt, last = scheduledAt, count = 1 } = fire;
    assert.ok(['ran', 'skipped', 'missed'].includes(outcome), JSON.stringify(fire));
    assert.equal(Date.parse(String(first)), dueMs, `${JSON.stringify(fire)} must follow the previous fire`);
    assert.equal(Date.parse(String(last)), dueMs + (count - 1) * intervalMs, JSON.stringify(fire));
    dueMs += count * intervalMs;
  }
  assert.ok(dueMs > lastMs, `the last fire is before ${new Date(dueMs).toISOString()}`);
}

/** Such as `ran×58 missed×2`. */
export function describeFires(fires: readonly Fire[]): string {
  const counts = new Map<string, number>();
  for (const { outcome, reason = '', count = 1 } of fires) {
    const key = reason === '' ? outcome : `${outcome}: ${reason}`;
    counts.set(key, (counts.get(key) ?? 0) + count);
  }
  return [...counts].map(([key, count]) => `${key}×${count}`).join(' ');
}

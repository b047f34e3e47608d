/** Refetches the queries that a change event affects, each at most once a second. */
import type { Query, QueryClient } from '@tanstack/react-query';
import type { ChangeEvent } from '../../src/api/cluster/schemas.ts';

const INTERVAL_MS_MIN = 1_000;
/** A slow query waits this multiple of its response time before it is refetched. */
const BACKOFF_FACTOR = 10;
/** Queries awaiting a refetch, with the log index that their response must reach. */
const wanted = new Map<Query, number>();
/**
 * The index of each query's last response. The cached data may be older, because identical responses do not replace it.
 */
const indexes = new WeakMap<Query, number>();

export function recordIndex(client: QueryClient, path: string, index: number): void {
  const query = client.getQueryCache().find({ queryKey: [path] });
  if (query !== undefined) indexes.set(query, index);
}

/** Responses at `index` or later include the change. */
export function reloadChanged(client: QueryClient, change: ChangeEvent, index: number): void {
  for (const query of client.getQueryCache().findAll({ type: 'active' })) {
    const path = String(query.queryKey[0]);
    // Queries that do not poll must not change while the user works with them.
    const isLive = query.observers.some(({ options }) => typeof options.refetchInterval === 'function');
    if (!isLive || !isAffected(path, change)) continue;
    const isWaiting = wanted.has(query);
    // The log index does not reflect leadership, so always refetch the members.
    wanted.set(query, path === '/v1/members' ? Number.POSITIVE_INFINITY : Math.max(index, wanted.get(query) ?? 0));
    if (!isWaiting) void reloadSoon(client, query);
  }
}

async function reloadSoon(client: QueryClient, query: Query): Promise<void> {
  const isOld = () => (indexes.get(query) ?? 0) < (wanted.get(query) ?? 0);
  // A request in flight may already include the change.
  await query.promise?.catch(() => undefined);
  const { data, dataUpdatedAt, errorUpdatedAt } = query.state;
  const { tookMs = 0 } = (data ?? {}) as { readonly tookMs?: number };
  const fromMs = Math.max(dataUpdatedAt, errorUpdatedAt) + Math.max(INTERVAL_MS_MIN, BACKOFF_FACTOR * tookMs);
  if (isOld()) await new Promise((resolve) => setTimeout(resolve, fromMs - Date.now()));
  const needsRefetch = isOld();
  wanted.delete(query);
  if (needsRefetch) await client.refetchQueries({ queryKey: query.queryKey, exact: true, type: 'active' });
}

function isAffected(path: string, { jobs, nodes, cluster }: ChangeEvent): boolean {
  const { pathname, searchParams } = new URL(path, 'http://server');
  if (/^\/v1\/(cluster|settings|whoami)$/.test(pathname)) return nodes || cluster;
  // Pauses and limits can affect any response about jobs.
  if (cluster || jobs === 'all') return true;
  if (pathname === '/v1/members') return nodes || jobs.length > 0;
  const ofOne = /^\/v1\/jobs\/([^/]+)/.exec(pathname)?.[1];
  const asked = searchParams.get('job') || searchParams.get('jobs');
  const names = ofOne === undefined ? asked?.split(',') : [decodeURIComponent(ofOne)];
  return names === undefined ? jobs.length > 0 : names.some((name) => jobs.includes(name));
}

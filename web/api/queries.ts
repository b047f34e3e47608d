/**
 * Query and mutation hooks. Previous data stays visible while it is refetched. Change events trigger refetches; without
 * the event stream the UI polls, less often if the server is slow.
 */

import {
  keepPreviousData,
  MutationCache,
  type Query,
  QueryCache,
  QueryClient,
  queryOptions,
  type UseQueryResult,
  useMutation,
  useQueries,
  useQuery,
} from '@tanstack/react-query';
import type { ChangeEvent } from '../../src/api/cluster/schemas.ts';
import type { Staleness } from '../../src/jobs/staleness.ts';
import { dropDrafts } from '../editor/draft-store.ts';
import { followEvents, hasEvents } from './change-events.ts';
import { ApiError, encodeSegment, fetchJson, type Reply } from './client.ts';
import { useOriginError } from './origin-check.ts';
import { authEvents, storedToken } from './token-store.ts';
import { dismissWarnings } from './write-warnings.ts';

const INTERVAL_MS_MIN = 1_000;
/** A slow query waits this multiple of its response time before it is refetched. */
const BACKOFF_FACTOR = 10;
/** Queries awaiting a refetch, with the log index that their response must reach. */
const wanted = new Map<Query, number>();
/**
 * The index of each query's last response. The cached data may be older, because identical responses do not replace it.
 */
const indexes = new WeakMap<Query, number>();

function recordIndex(path: string, index: number): void {
  const query = client.getQueryCache().find({ queryKey: [path] });
  if (query !== undefined) indexes.set(query, index);
}

/** Refetches the affected queries, each at most once a second. Responses at `index` or later include the change. */
function reloadChanged(change: ChangeEvent, index: number): void {
  for (const query of client.getQueryCache().findAll({ type: 'active' })) {
    const path = String(query.queryKey[0]);
    // Queries that do not poll must not change while the user works with them.
    const isLive = query.observers.some(({ options }) => typeof options.refetchInterval === 'function');
    if (!isLive || !isAffected(path, change)) continue;
    const isWaiting = wanted.has(query);
    // The log index does not reflect leadership, so always refetch the members.
    wanted.set(query, path === '/v1/members' ? Number.POSITIVE_INFINITY : Math.max(index, wanted.get(query) ?? 0));
    if (!isWaiting) void reloadSoon(query);
  }
}

async function reloadSoon(query: Query): Promise<void> {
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
  if (/^\/v1\/(cluster|cluster\/backups|settings|whoami)$/.test(pathname)) return nodes || cluster;
  // Pauses and limits can affect any response about jobs.
  if (cluster || jobs === 'all') return true;
  // Workers are nodes.
  if (nodes && pathname.startsWith('/v1/queues')) return true;
  // Every run changes its job, and searching the audit log that often would be wasteful.
  if (pathname === '/v1/deleted-jobs') return false;
  if (pathname === '/v1/members') return nodes || jobs.length > 0;
  // A workflow run includes jobs other than the one that it is listed under.
  if (pathname.startsWith('/v1/workflows')) return jobs.length > 0;
  const ofOne = /^\/v1\/(?:jobs|queues)\/([^/]+)/.exec(pathname)?.[1];
  const asked = searchParams.get('job') || searchParams.get('jobs');
  const names = ofOne === undefined ? asked?.split(',') : [decodeURIComponent(ofOne)];
  return names === undefined ? jobs.length > 0 : names.some((name) => jobs.includes(name));
}

export const FAST_POLL_MS = 2_000;
export const SLOW_POLL_MS = 10_000;
/** As often as the server samples the rates of queues. */
export const QUEUE_POLL_MS = 5_000;
/** Polling interval while the event stream is connected. */
const IDLE_POLL_MS = 30_000;
/** The largest fraction of time that a polled query may spend waiting for the server. */
const LOAD_SHARE_MAX = 1 / 40;
const RETRY_MS_MAX = 5_000;
/**
 * Polled with a short timeout to detect an unreachable server, because connections to a dead machine hang. Also detects
 * a token that is no longer valid.
 */
export const PROBE_PATH = '/v1/whoami';
const PROBE_TIMEOUT_MS = 5_000;
const REQUEST_TIMEOUT_MS = 60_000;
/** The cheapest read of the state. Its headers tell whether the server's data is stale. */
const STALENESS_PROBE = '/v1/settings';

/** A `metrics` token is valid, but may not even request the probe. */
export function needsSignIn(error: unknown, path: string | null): error is ApiError {
  return error instanceof ApiError && (error.status === 401 || (path === PROBE_PATH && error.code === 'forbidden'));
}

/** After a 401 or no response, refetch the probe, whose failure shows the sign-in form or the outage banner. */
const recheckServer = (error: Error, path?: unknown) => {
  if (path !== PROBE_PATH && (!(error instanceof ApiError) || error.status === 401))
    void client.invalidateQueries({ queryKey: [PROBE_PATH] }, { cancelRefetch: error instanceof ApiError });
};

export const client: QueryClient = new QueryClient({
  queryCache: new QueryCache({ onError: (error, { queryKey: [path] }) => recheckServer(error, path) }),
  mutationCache: new MutationCache({ onError: (error) => recheckServer(error) }),
  defaultOptions: {
    queries: {
      // Client errors are permanent. Anything else may be transient.
      retry: (count, error) => !(error instanceof ApiError && error.status < 500) && count < 3,
      retryDelay: (count) => Math.min(500 * 2 ** count, RETRY_MS_MAX),
      placeholderData: keepPreviousData,
      networkMode: 'always',
    },
    mutations: { networkMode: 'always' },
  },
});

export function startEvents(): void {
  followEvents(reloadChanged, () => void client.refetchQueries({ type: 'active' }));
  // The event stream may stay open while offline, and the next poll may be a long way off.
  addEventListener('offline', () => void client.invalidateQueries({ queryKey: [PROBE_PATH] }));
  // Do not leave one user's data for the next.
  authEvents.addEventListener('changed', () => {
    if (storedToken() === null) dropDrafts();
    dismissWarnings();
    void client.resetQueries();
  });
}

/** `path` identifies the request, because the previous response is shown while the next one loads. */
type Timed<Body> = Reply<Body> & { readonly tookMs: number; readonly path: string | null };

/** A null path disables the query. */
export function useApi<Body>(
  path: string | null,
  everyMs: number | false = SLOW_POLL_MS,
  load: typeof fetchJson<Body> = fetchJson,
): UseQueryResult<Timed<Body>> {
  return useQuery(apiQueryOptions(path, everyMs, load));
}

/** Null while the server's data is up to date. */
export function useStaleness(): Staleness | null {
  return useApi(STALENESS_PROBE).data?.staleness ?? null;
}

/** No event announces that a server has fallen behind, so any stale response triggers the probe. */
function probeStaleness(): void {
  const queryKey = [STALENESS_PROBE];
  if (client.getQueryData<Reply<unknown>>(queryKey)?.staleness === null)
    void client.refetchQueries({ queryKey }, { cancelRefetch: false });
}

/** Like `useApi` for several paths. Results are in the same order. */
export function useApiEach<Body>(paths: readonly string[]): readonly UseQueryResult<Timed<Body>>[] {
  return useQueries({ queries: paths.map((path) => apiQueryOptions<Body>(path, SLOW_POLL_MS, fetchJson)) });
}

function apiQueryOptions<Body>(path: string | null, everyMs: number | false, load: typeof fetchJson<Body>) {
  // No event reports replication progress, servers waiting to join or the rates of a queue, so keep polling.
  const needsPolling = (path === '/v1/cluster' && everyMs === FAST_POLL_MS) || everyMs === QUEUE_POLL_MS;
  return queryOptions({
    queryKey: [path],
    enabled: path !== null,
    queryFn: async ({ signal }) => {
      const startedMs = performance.now();
      const limit = AbortSignal.timeout(path === PROBE_PATH ? PROBE_TIMEOUT_MS : REQUEST_TIMEOUT_MS);
      const reply = await load(path ?? '', { signal: AbortSignal.any([signal, limit]) });
      recordIndex(path ?? '', reply.index);
      if (reply.staleness !== null && path !== STALENESS_PROBE) probeStaleness();
      return { ...reply, path, tookMs: Math.round(performance.now() - startedMs) };
    },
    refetchInterval:
      everyMs !== false &&
      (({ state }) => {
        // Stop polling after a 401: the server records every failed attempt.
        const isUnauthorized = needsSignIn(state.error, path);
        if (!isUnauthorized && path === STALENESS_PROBE && state.data?.staleness) return FAST_POLL_MS;
        const pauseMs = hasEvents() && !needsPolling ? IDLE_POLL_MS : everyMs;
        return !isUnauthorized && Math.max(pauseMs, (state.data?.tookMs ?? 0) / LOAD_SHARE_MAX);
      }),
    // Keep the old object if nothing changed, to avoid a re-render.
    structuralSharing: (before, after) => {
      const [old, fresh] = [before as Timed<Body> | undefined, after as Timed<Body>];
      return old !== undefined && isSame(old, fresh) ? old : fresh;
    },
  });
}

export interface Page<Item> {
  readonly items: readonly Item[];
  readonly next: string | null;
}

/**
 * The server scans a limited number of rows per request, so a page may be short. The returned loader follows the cursor
 * until it has `limit` items or has made `requestsMax` requests.
 */
export function pagedLoader<Item>(limit: number, requestsMax: number): typeof fetchJson<Page<Item>> {
  return async (path, request) => {
    const reply = await fetchJson<Page<Item>>(path, request);
    let { next } = reply.body;
    let items = reply.body.items.slice(0, limit);
    for (let requests = 1; next !== null && items.length < limit && requests < requestsMax; requests += 1) {
      const { body } = await fetchJson<Page<Item>>(`${path}&cursor=${encodeSegment(next)}`, request);
      items = [...items, ...body.items].slice(0, limit);
      next = body.next;
    }
    return { ...reply, body: { items, next } };
  };
}

function isSame(old: Reply<unknown>, fresh: Reply<unknown>): boolean {
  const textOf = ({ total, staleness, body }: Reply<unknown>): string => JSON.stringify([total, staleness, body]);
  return old === fresh || textOf(old) === textOf(fresh);
}

export interface WriteRequest {
  readonly method: 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly path: string;
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface Started {
  readonly run?: { readonly id: string };
}

/** Sends write requests in sequence, continuing after an error response, and then refetches all queries. */
export function useWrites<Body = unknown>() {
  const isCrossOrigin = useOriginError() !== undefined;
  const mutation = useMutation({
    mutationFn: async (writes: readonly WriteRequest[]) => {
      const replies: Reply<Body>[] = [];
      const errors: ApiError[] = [];
      for (const { path, ...request } of writes) {
        try {
          replies.push(await fetchJson<Body>(path, request));
        } catch (error) {
          if (!(error instanceof ApiError) || writes.length === 1) throw error;
          errors.push(error);
        }
      }
      const [first] = errors;
      if (first === undefined) return replies;
      throw new ApiError(first.status, `${errors.length} of ${writes.length} requests failed: ${first.message}`);
    },
    onSettled: () => client.invalidateQueries(),
  });
  // `isDisabled` disables the buttons that trigger the mutation.
  return { ...mutation, isDisabled: mutation.isPending || isCrossOrigin };
}

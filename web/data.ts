/**
 * Query and mutation hooks. Previous data stays visible while it is refetched. Change events trigger refetches; without
 * the event stream the UI polls, less often if the server is slow.
 */
import {
  keepPreviousData,
  MutationCache,
  QueryCache,
  QueryClient,
  queryOptions,
  type UseQueryResult,
  useMutation,
  useQueries,
  useQuery,
} from '@tanstack/react-query';
import type { Staleness } from '../src/jobs/staleness.ts';
import { ask, part, Refusal, type Reply } from './api.ts';
import { dropDrafts } from './drafts.ts';
import { followEvents, hasEvents } from './events.ts';
import { useForeign } from './foreign.ts';
import { noteIndex, reloadChanged } from './reload.ts';
import { signIn, tokenHere } from './sign-in.ts';

export const SOON_MS = 2_000;
export const LATER_MS = 10_000;
/** Polling interval while the event stream is connected. */
const CALM_MS = 30_000;
/** The largest fraction of time that a polled query may spend waiting for the server. */
const SHARE = 1 / 40;
const RETRY_MS_MAX = 5_000;
/**
 * Polled with a short timeout to detect an unreachable server, because connections to a dead machine hang. Also detects
 * a token that is no longer valid.
 */
export const SMALLEST = '/v1/whoami';
const SMALLEST_MS = 5_000;
const ANSWER_MS = 60_000;
/** The cheapest read of the state. Its headers tell whether the server's data is stale. */
const STALENESS_PROBE = '/v1/settings';

/** After a 401, refetch the probe, whose failure shows the sign-in form. */
const lookForStranger = (error: Error, path?: unknown) => {
  if (error instanceof Refusal && error.status === 401 && path !== SMALLEST)
    void client.invalidateQueries({ queryKey: [SMALLEST] });
};

export const client: QueryClient = new QueryClient({
  queryCache: new QueryCache({ onError: (error, { queryKey: [path] }) => lookForStranger(error, path) }),
  mutationCache: new MutationCache({ onError: (error) => lookForStranger(error) }),
  defaultOptions: {
    queries: {
      // Client errors are permanent. Anything else may be transient.
      retry: (count, error) => !(error instanceof Refusal && error.status < 500) && count < 3,
      retryDelay: (count) => Math.min(500 * 2 ** count, RETRY_MS_MAX),
      placeholderData: keepPreviousData,
      networkMode: 'always',
    },
    mutations: { networkMode: 'always' },
  },
});

export function startEvents(): void {
  followEvents(
    (change, index) => reloadChanged(client, change, index),
    () => void client.refetchQueries({ type: 'active' }),
  );
  // The event stream may stay open while offline, and the next poll may be a long way off.
  addEventListener('offline', () => void client.invalidateQueries({ queryKey: [SMALLEST] }));
  // Do not leave one user's data for the next.
  signIn.addEventListener('changed', () => {
    if (tokenHere() === null) dropDrafts();
    void client.resetQueries();
  });
}

/** `path` identifies the request, because the previous response is shown while the next one loads. */
type Timed<Body> = Reply<Body> & { readonly tookMs: number; readonly path: string | null };

/** A null path disables the query. */
export function useApi<Body>(
  path: string | null,
  everyMs: number | false = LATER_MS,
  load: typeof ask<Body> = ask,
): UseQueryResult<Timed<Body>> {
  return useQuery(question(path, everyMs, load));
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
export function useEach<Body>(paths: readonly string[]): readonly UseQueryResult<Timed<Body>>[] {
  return useQueries({ queries: paths.map((path) => question<Body>(path, LATER_MS, ask)) });
}

function question<Body>(path: string | null, everyMs: number | false, load: typeof ask<Body>) {
  // No event reports replication progress or servers waiting to join, so keep polling.
  const isMeasured = path === '/v1/cluster' && everyMs === SOON_MS;
  return queryOptions({
    queryKey: [path],
    enabled: path !== null,
    queryFn: async ({ signal }) => {
      const startedMs = performance.now();
      const limit = AbortSignal.timeout(path === SMALLEST ? SMALLEST_MS : ANSWER_MS);
      const reply = await load(path ?? '', { signal: AbortSignal.any([signal, limit]) });
      noteIndex(client, path ?? '', reply.index);
      if (reply.staleness !== null && path !== STALENESS_PROBE) probeStaleness();
      return { ...reply, path, tookMs: Math.round(performance.now() - startedMs) };
    },
    refetchInterval:
      everyMs !== false &&
      (({ state }) => {
        // Stop polling after a 401: the server records every failed attempt.
        const isStranger = state.error instanceof Refusal && state.error.status === 401;
        if (!isStranger && path === STALENESS_PROBE && state.data?.staleness) return SOON_MS;
        const pauseMs = hasEvents() && !isMeasured ? CALM_MS : everyMs;
        return !isStranger && Math.max(pauseMs, (state.data?.tookMs ?? 0) / SHARE);
      }),
    // Keep the old object if nothing changed, to avoid a re-render.
    structuralSharing: (before, after) => {
      const [old, fresh] = [before as Timed<Body> | undefined, after as Timed<Body>];
      return old !== undefined && isSame(old, fresh) ? old : fresh;
    },
  });
}

/** Loads all pages of a list, without polling. A null path disables the query. */
export function useAll<Item>(path: string | null): UseQueryResult<readonly Item[]> {
  return useQuery({
    queryKey: ['all', path],
    enabled: path !== null,
    queryFn: async ({ signal }) => {
      const items: Item[] = [];
      for (let more: string | null = ''; more !== null; ) {
        const { body }: Reply<Page<Item>> = await ask(`${path}${more}`, { signal });
        items.push(...body.items);
        more = body.next === null ? null : `&cursor=${part(body.next)}`;
      }
      return items;
    },
  });
}

export interface Page<Item> {
  readonly items: readonly Item[];
  readonly next: string | null;
}

/**
 * The server scans a limited number of rows per request, so a page may be short. The returned loader follows the cursor
 * until it has `limit` items or has made `answersMax` requests.
 */
export function askOn<Item>(limit: number, answersMax: number): typeof ask<Page<Item>> {
  return async (path, request) => {
    const reply = await ask<Page<Item>>(path, request);
    let { items, next } = reply.body;
    for (let answers = 1; next !== null && items.length < limit && answers < answersMax; answers += 1) {
      const { body } = await ask<Page<Item>>(`${path}&cursor=${part(next)}`, request);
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

export interface Order<Body = unknown> {
  readonly method: 'POST' | 'PUT' | 'DELETE';
  readonly path: string;
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  /** Awaited before the next request is sent. */
  readonly untilDone?: (answer: Body) => Promise<void>;
}

/** The response to a request to run a job. */
export interface Started {
  readonly run?: { readonly id: string };
}

/** Sends write requests in sequence, continuing after an error response, and then refetches all queries. */
export function useOrders<Body = unknown>(mutationKey: readonly string[] = []) {
  const isForeign = useForeign() !== undefined;
  const mutation = useMutation({
    mutationKey,
    mutationFn: async (orders: readonly Order<Body>[]) => {
      const replies: Reply<Body>[] = [];
      const refusals: Refusal[] = [];
      for (const { path, untilDone, ...request } of orders) {
        try {
          const reply = await ask<Body>(path, request);
          replies.push(reply);
          await untilDone?.(reply.body);
        } catch (error) {
          if (!(error instanceof Refusal) || orders.length === 1) throw error;
          refusals.push(error);
        }
      }
      const [first] = refusals;
      if (first === undefined) return replies;
      throw new Refusal(first.status, `${refusals.length} of ${orders.length} requests failed: ${first.message}`);
    },
    onSettled: () => client.invalidateQueries(),
  });
  // `isDisabled` disables the buttons that trigger the mutation.
  return { ...mutation, isDisabled: mutation.isPending || isForeign };
}

/**
 * Loading and changing data: what is shown stays until newer data is here. The server says what has changed; without its events
 * the page asks again and again, and a slow server less often.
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
/** While the server says what changes. */
const CALM_MS = 30_000;
/** The page takes no more than this part of a server's time. */
const SHARE = 1 / 40;
const RETRY_MS_MAX = 5_000;
/**
 * Asked again and again, to learn soon that the server is away: a machine that has died refuses no connection. It also says whether
 * the token still counts.
 */
export const SMALLEST = '/v1/whoami';
const SMALLEST_MS = 5_000;
const ANSWER_MS = 60_000;
/** The cheapest read of the state. Its headers tell whether the server's data is stale. */
const STALENESS_PROBE = '/v1/settings';

/** Whoever was signed in is a stranger now: the smallest question brings the page to the sign-in. */
const lookForStranger = (error: Error, path?: unknown) => {
  if (error instanceof Refusal && error.status === 401 && path !== SMALLEST)
    void client.invalidateQueries({ queryKey: [SMALLEST] });
};

export const client: QueryClient = new QueryClient({
  queryCache: new QueryCache({ onError: (error, { queryKey: [path] }) => lookForStranger(error, path) }),
  mutationCache: new MutationCache({ onError: (error) => lookForStranger(error) }),
  defaultOptions: {
    queries: {
      // What the server refuses it refuses again; everything else is a server that is away for a moment.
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
  // The stream of events may stay open without a network, and the next question is far off then.
  addEventListener('offline', () => void client.invalidateQueries({ queryKey: [SMALLEST] }));
  // Nothing that one person saw is left for the next one.
  signIn.addEventListener('changed', () => {
    if (tokenHere() === null) dropDrafts();
    void client.resetQueries();
  });
}

/** `path`: what was asked; while another answer is on its way, the one before is shown. */
type Timed<Body> = Reply<Body> & { readonly tookMs: number; readonly path: string | null };

/** `null`: nothing is asked yet. */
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

/** The same for several at once, with answers in the order of the paths. */
export function useEach<Body>(paths: readonly string[]): readonly UseQueryResult<Timed<Body>>[] {
  return useQueries({ queries: paths.map((path) => question<Body>(path, LATER_MS, ask)) });
}

function question<Body>(path: string | null, everyMs: number | false, load: typeof ask<Body>) {
  // How far the logs are, and who waits to join, no event tells.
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
        // The same token is wrong again: the server notes each try.
        const isStranger = state.error instanceof Refusal && state.error.status === 401;
        if (!isStranger && path === STALENESS_PROBE && state.data?.staleness) return SOON_MS;
        const pauseMs = hasEvents() && !isMeasured ? CALM_MS : everyMs;
        return !isStranger && Math.max(pauseMs, (state.data?.tookMs ?? 0) / SHARE);
      }),
    // An answer that says the same draws nothing anew.
    structuralSharing: (before, after) => {
      const [old, fresh] = [before as Timed<Body> | undefined, after as Timed<Body>];
      return old !== undefined && isSame(old, fresh) ? old : fresh;
    },
  });
}

/** All pages of a list, asked for once. `null`: nothing is asked yet. */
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

/** An answer may be short, since the server reads so many rows for it and no more: then it is asked on, `answersMax` times in all. */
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
  /** Holds the next order back. */
  readonly untilDone?: (answer: Body) => Promise<void>;
}

/** What the order to run a job answers. */
export interface Started {
  readonly run?: { readonly id: string };
}

/** Orders, one after another; what is wrong with one keeps none of the others out. All that is shown is loaded anew after them. */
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
      throw new Refusal(first.status, `${refusals.length} of ${orders.length} were refused: ${first.message}`);
    },
    onSettled: () => client.invalidateQueries(),
  });
  // For the buttons that give orders.
  return { ...mutation, isOff: mutation.isPending || isForeign };
}

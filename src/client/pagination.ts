/** Fetches paginated lists, by offset or by cursor, in pages that are small enough for NATS. */

import { CodedError } from '../base/errors.ts';
import { membersOf } from '../base/json/json-parts.ts';
import { endsOfValues } from '../base/text/decode.ts';
import { type ClientCall, type ClientReply, parseItems, parseReply, type SendRequest } from './client.ts';

type Document = Readonly<Record<string, unknown>>;

interface Requester {
  readonly ask: SendRequest;
  warn(text: string): void;
}

interface ListRange {
  readonly start?: number;
  /** Exclusive. Default: the end of the list. */
  readonly end?: number | undefined;
}

/** Roughly the number of jobs that fit into one NATS message. */
const PAGE_MAX = 1_000;
/** Maximum attempts to read a list that changes while it is being read. */
const TRIES = 5;

/**
 * Fetches a range of a list that is paginated with `_start` and `_end`. HTTP returns it in one response. NATS rejects
 * responses that are too large, so the page size is halved until they fit.
 */
export async function fetchList(
  { ask, warn }: Requester,
  call: ClientCall,
  { start = 0, end = Number.POSITIVE_INFINITY }: ListRange,
): Promise<ClientReply> {
  let items: readonly string[] = [];
  let size = end - start;
  for (let tries = 1; ;) {
    // Pages overlap by one item, which reveals whether the list has shifted.
    const overlap = Math.min(items.length, 1);
    const from = start + items.length;
    const until = Math.min(end, from + size);
    const query = { ...call.query, ...rangeQuery({ start: from - overlap, end: until }) };
    const reply = await ask({ ...call, query }).catch((error: unknown) => {
      if (!isTooLarge(error) || size <= 1) throw error;
      size = Math.ceil(Math.min(size / 2, PAGE_MAX));
    });
    if (reply === undefined) continue;
    if (until === end && items.length === 0) return reply;
    const page = itemsOf(reply);
    const known = overlap === 0 ? 0 : page.findIndex((item) => idOf(item) === idOf(items.at(-1))) + 1;
    if (known < overlap && tries < TRIES) {
      tries += 1;
      items = [];
      continue;
    }
    if (known < overlap) warn('the list changed while it was being read; items may be missing or duplicated');
    const found = page.slice(known);
    items = [...items, ...found];
    if (found.length === 0 || start + items.length >= end) return { ...reply, text: `[${items.join()}]` };
  }
}

export function isTooLarge(error: unknown): boolean {
  return error instanceof CodedError && error.code === 'too-large';
}

function rangeQuery({ start, end }: Required<ListRange>): Readonly<Record<string, string>> {
  const from = start === 0 ? {} : { _start: String(start) };
  return end === undefined || end === Number.POSITIVE_INFINITY ? from : { ...from, _end: String(end) };
}

/** Returns each item's raw JSON, because parsing would round numbers above 2^53. */
function itemsOf(reply: ClientReply): readonly string[] {
  parseItems(reply);
  const inside = insideOf(reply.text);
  const ends = endsOfValues(inside);
  return ends.map((end, position) => inside.slice(ends[position - 1] ?? 0, end).replace(/^[\s,]+/, ''));
}

/** Returns the text between the list's brackets. */
function insideOf(text: string): string {
  return text.slice(text.indexOf('[') + 1, text.lastIndexOf(']'));
}

function idOf(item: string | undefined): unknown {
  return (JSON.parse(item ?? '{}') as Document)['id'];
}

export interface CursorPage {
  readonly items: readonly Document[];
  /** Null on the last page. */
  readonly next: string | null;
}

/** Page limit for one command. A server scans a bounded number of rows per request, so pages may be short. */
const PAGES_MAX = 25;

/** Fetches the pages of one list, halving the page size whenever a response is too large for NATS. */
class Pages {
  sizeMax = PAGE_MAX;
  readonly #ask: SendRequest;

  constructor(ask: SendRequest) {
    this.#ask = ask;
  }

  async ask(call: ClientCall, cursor: string | null, wanted: number | string = PAGE_MAX): Promise<ClientReply> {
    const position = cursor === null ? {} : { cursor };
    for (;;) {
      const limit = Number(wanted) > this.sizeMax ? this.sizeMax : wanted;
      try {
        return await this.#ask({ ...call, query: { ...call.query, ...position, limit: String(limit) } });
      } catch (error) {
        if (!isTooLarge(error) || Number(limit) <= 1) throw error;
        this.sizeMax = Math.ceil(Number(limit) / 2);
      }
    }
  }
}

/** Fetches up to `limit` items of a cursor-paginated list. `text` is the JSON of all pages merged into one response. */
export async function fetchPages(
  { ask }: Pick<Requester, 'ask'>,
  call: ClientCall,
  limit: number,
  isWanted: (cursor: string) => boolean = () => true,
  isCounted: (item: Document) => boolean = () => true,
): Promise<CursorPage & { readonly text: string }> {
  const items: Document[] = [];
  const texts: string[] = [];
  let next: string | null = null;
  let left = limit;
  const pages = new Pages(ask);
  // A scan by selector has a fixed end, and its only match may be on the last page.
  const pagesMax = call.operation === 'run-find' ? Number.POSITIVE_INFINITY : PAGES_MAX;
  const countMax = () => Math.max(pagesMax, Math.ceil(limit / pages.sizeMax));
  for (let count = 0; count === 0 || (count < countMax() && left > 0 && next !== null); count += 1) {
    const reply = await pages.ask(call, next, left);
    const page = parseReply(reply) as unknown as CursorPage;
    items.push(...page.items);
    left -= page.items.filter(isCounted).length;
    if (page.items.length > 0) texts.push(insideOf(membersOf(reply.text).get('items') ?? '[]'));
    next = page.next ?? null;
    if (next !== null && !isWanted(next)) break;
  }
  return { items, next, text: `{"items":[${texts.join()}],"next":${JSON.stringify(next)}}` };
}

/** For `fetchPages` on the run list: stops at a job's backlog, which may have millions of runs. */
export function isNoBacklog(cursor: string): boolean {
  return !cursor.startsWith('backlog.');
}

export async function* everyItem(requester: Pick<Requester, 'ask'>, call: ClientCall): AsyncGenerator<Document> {
  for await (const { page } of everyPage(requester, call)) yield* page.items;
}

/** Requests each page only when the caller has finished with the previous one. */
export async function* everyPage(
  { ask }: Pick<Requester, 'ask'>,
  call: ClientCall,
): AsyncGenerator<{ readonly reply: ClientReply; readonly page: CursorPage }> {
  const pages = new Pages(ask);
  for (let cursor: string | null = call.query?.['cursor'] ?? ''; cursor !== null;) {
    const reply = await pages.ask(call, cursor, call.query?.['limit']);
    const page = parseReply(reply) as unknown as CursorPage;
    yield { reply, page };
    cursor = page.next ?? null;
  }
}

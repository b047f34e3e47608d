import { setTimeout as pause } from 'node:timers/promises';
import { Command } from 'commander';
import type { Audited, AuditPage } from '../../api/audit/schemas.ts';
import { retrying } from '../../client/retry.ts';
import { changesText, formatTime, pastTime, relativeTime, table } from './common/output.ts';
import { fetchPages } from './common/pages.ts';
import {
  answerOf,
  type ClientFlags,
  cellText,
  definedFields,
  noteMore,
  type Session,
  sessionAction,
  wholeNumber,
} from './common/session.ts';

interface AuditFlags extends ClientFlags {
  readonly since?: string;
  readonly until?: string;
  readonly job?: string;
  readonly by?: string;
  readonly operation?: string;
  readonly refused?: boolean;
  readonly limit?: string;
  readonly follow?: boolean;
}

const LIMIT = '50';
const POLL_MS = 1_000;

type Query = Readonly<Record<string, string>>;

export function auditCommand(): Command {
  const audit = new Command('audit')
    .description('show the audit log, newest first: changes, manual runs and denied requests')
    .option('--since <time>', 'start of the period: 7d, 24h, 18:00 (cluster time zone) or RFC 3339')
    .option('--until <time>', 'end of the period, in the same formats (default: now)')
    .option('--job <name>', 'filter by job')
    .option('--by <text>', 'filter by caller: part of a name, token name or address')
    .option('--operation <names>', 'filter by operation, such as put,delete')
    .option('--refused', 'show only denied requests')
    .option('--limit <n>', `maximum number of entries (default: ${LIMIT})`)
    .option('--follow', 'show the oldest first, then keep printing new entries')
    .addHelpText(
      'after',
      '\nExamples:\n  carillon audit --job backup --since 7d\n  carillon audit --by ann --json > ann.jsonl\n  carillon audit --follow',
    );
  sessionAction<AuditFlags>(audit, async (session, flags) => {
    const query = queryOf(flags);
    if (flags.follow === true) return follow(session, query, wholeNumber('--limit', flags.limit ?? LIMIT));
    const limit = wholeNumber('--limit', flags.limit ?? LIMIT);
    const { items, next } = await fetchPages(session, { operation: 'audit', query }, limit);
    session.print(session.isJson ? jsonLines(items) : auditTable(items, Date.now()));
    if (next !== null) noteMore(session, 'there may be more: --limit shows them', flags.limit);
    return 0;
  });
  return audit;
}

function queryOf({ since, until, job, by, operation, refused }: AuditFlags): Query {
  return definedFields({
    since: since && pastTime('--since', since),
    until: until && pastTime('--until', until),
    job,
    by,
    operation,
    refused: refused === true ? 'true' : undefined,
  });
}

/** Polls until Ctrl-C, retrying across server restarts. */
async function follow(session: Session, query: Query, first: number): Promise<number> {
  const asking = { ...session, ask: retrying(session.ask, session.retryPolicy) };
  let { items, newest } = await fetchPage(asking, { ...query, limit: String(first) });
  for (;;) {
    session.print(session.isJson ? jsonLines(items.toReversed()) : items.toReversed().map(lineOf).join(''));
    await pause(POLL_MS);
    ({ items, newest } = await entriesAfter(asking, query, newest));
  }
}

async function entriesAfter(
  session: Pick<Session, 'ask'>,
  query: Query,
  after: string,
): Promise<Pick<AuditPage, 'items' | 'newest'>> {
  const first = await fetchPage(session, { ...query, after });
  const items = [...first.items];
  for (let { next } = first; next !== null;) {
    const page = await fetchPage(session, { ...query, after, cursor: next });
    items.push(...page.items);
    next = page.next;
  }
  return { items, newest: first.newest };
}

async function fetchPage({ ask }: Pick<Session, 'ask'>, query: Query): Promise<AuditPage> {
  return answerOf(await ask({ operation: 'audit', query }));
}

function jsonLines(items: readonly Audited[]): string {
  return items.map((item) => `${JSON.stringify(item)}\n`).join('');
}

function auditTable(items: readonly Audited[], nowMs: number): string {
  const rows = items.map((item) => [relativeTime(item.at, nowMs), ...cellsOf(item)]);
  return table(['TIME', 'BY', 'OPERATION', 'ABOUT', 'CHANGES'], rows, 'no changes, manual runs or refused requests');
}

function lineOf(item: Audited): string {
  const [by, operation, about, changes] = cellsOf(item);
  return `${formatTime(Date.parse(item.at))}  ${[`${by}:`, operation, about, changes].filter((cell) => cell !== '-').join(' ')}\n`;
}

function cellsOf({ by, operation, about, run, changes, refused, count }: Audited): readonly string[] {
  const isNew = operation === 'put' && changes === undefined && refused !== true;
  const what = count === undefined ? operation : `${count} more calls`;
  return [
    cellText(by),
    `${what}${refused === true ? ', refused' : ''}`,
    cellText(about),
    isNew ? 'new' : cellText([run, changesText(changes)].filter(Boolean).join(' ')),
  ];
}

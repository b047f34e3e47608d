/** Commands that list, remove and explain the schedules of a queue. */
import type { Command } from 'commander';
import { shorten } from '../../../api/json.ts';
import type { QueueSchedule } from '../../../api/queue-schedules/schemas.ts';
import { membersOf, partsOf } from '../../../base/json/json-parts.ts';
import { oneLine, relativeTime, tableWithAttributes } from '../common/output.ts';
import { fetchPages } from '../common/pages.ts';
import {
  answerOf,
  type ClientFlags,
  definedFields,
  forEachItem,
  noteMore,
  sessionAction,
  wholeNumber,
} from '../common/session.ts';
import { firesTable } from '../job/history.ts';
import { explainSchedule } from '../job/why.ts';

interface ListFlags extends ClientFlags {
  readonly type?: string;
  readonly untyped?: boolean;
  readonly prefix?: string;
  readonly limit?: string;
}

const LIMIT = '50';
const WHICH_TYPE = ['--type <type>', "the schedule's run type, if several types have the key"] as const;
const PAYLOAD_LENGTH_MAX = 60;

export function addQueueSchedules(queue: Command): void {
  const list = queue
    .command('schedules')
    .description("list a queue's schedules, ordered by key")
    .argument('<name>', 'queue name')
    .option('--prefix <text>', 'only keys that start with the text')
    .option('--type <type>', 'only schedules of this run type')
    .option('--limit <n>', `maximum number of schedules (default: ${LIMIT})`);
  sessionAction<ListFlags>(list, async (session, { prefix, type, limit }, name) => {
    const call = { operation: 'queue-schedules', name, query: definedFields({ prefix, type }) } as const;
    const { items, next, text } = await fetchPages(session, call, wholeNumber('--limit', limit ?? LIMIT));
    const none =
      prefix || type ? 'no matching schedules' : 'there are no schedules: carillon queue schedule creates one';
    session.print(
      session.isJson
        ? `${text}\n`
        : tableWithAttributes(items, 'KEY', ['KEY', 'SCHEDULE', 'TIME ZONE', 'NEXT', 'PAYLOAD'], rowsOf(text), none),
    );
    if (next !== null) noteMore(session, 'there are more; --prefix and --limit show them', limit);
    return 0;
  });
}

/** Takes the payloads from the page's text, since parsing may round numbers. */
function rowsOf(page: string): readonly (readonly string[])[] {
  const nowMs = Date.now();
  return partsOf(membersOf(page).get('items') ?? '[]').map((text) => {
    const { key, schedule, timezone, zone = timezone, next } = JSON.parse(text) as QueueSchedule;
    const payload = shorten(membersOf(text).get('payload') ?? '-', PAYLOAD_LENGTH_MAX);
    return [key, schedule, zone, relativeTime(next, nowMs, zone), payload];
  });
}

export function addQueueUnschedule(queue: Command): void {
  const remove = queue
    .command('unschedule')
    .description('remove schedules with their outcomes; runs that they have enqueued continue')
    .argument('<name>', 'queue name')
    .argument('<key...>', 'schedule keys')
    .option('--type <type>', 'only the schedules of this run type (default: all types)')
    .option('--untyped', 'only the schedules without a type');
  sessionAction<ListFlags>(remove, (session, { type, untyped }, name, ...keys) =>
    forEachItem(session, keys, async (key) => {
      const reply = await session.ask({
        operation: 'queue-unschedule',
        name,
        query: { key, ...definedFields({ type, untyped: untyped ? 'true' : undefined }) },
      });
      const { removed } = answerOf(reply);
      session.print(
        `${session.isJson ? reply.text : `schedule ${oneLine(key)} ${removed ? 'is removed' : 'does not exist'}`}\n`,
      );
    }),
  );
}

export function addQueueFires(queue: Command): void {
  const fires = queue
    .command('fires')
    .description("list a schedule's times and their outcomes, newest first")
    .argument('<name>', 'queue name')
    .argument('<key>', 'schedule key')
    .option(...WHICH_TYPE)
    .option('--limit <n>', `maximum number of entries (default: ${LIMIT})`);
  sessionAction<ListFlags>(fires, async (session, { type, limit }, name, key) => {
    const query = { key, ...definedFields({ type }) };
    const call = {
      operation: 'queue-schedule-fires',
      name,
      query: { ...query, from: '1970-01-01T00:00:00Z' },
    } as const;
    const { items, next, text } = await fetchPages(session, call, wholeNumber('--limit', limit ?? LIMIT));
    if (session.isJson) session.print(`${text}\n`);
    else {
      const found = answerOf(await session.ask({ operation: 'queue-schedules', name, query }));
      const own = found.items.find((item) => item.type === type) ?? found.items[0];
      session.print(firesTable(items, own?.zone ?? own?.timezone, 'no outcomes are recorded'));
    }
    if (next !== null) noteMore(session, 'there are more; --limit shows them', limit);
    return 0;
  });
}

export function addQueueWhy(queue: Command): void {
  const why = queue
    .command('why')
    .description("explain what happened at one of a schedule's times, or why it did not run")
    .argument('<name>', 'queue name')
    .argument('<key>', 'schedule key')
    .option(...WHICH_TYPE)
    .argument(
      '[time...]',
      "a timestamp, or 08:00 for the most recent 08:00 in the schedule's time zone (default: the latest scheduled time)",
    );
  sessionAction<ListFlags>(why, (session, { type }, name, key, ...words) =>
    explainSchedule(session, name, key, words, type),
  );
}

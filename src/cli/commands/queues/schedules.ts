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
  readonly prefix?: string;
  readonly limit?: string;
}

const LIMIT = '50';
const PAYLOAD_LENGTH_MAX = 60;

export function addQueueSchedules(queue: Command): void {
  const list = queue
    .command('schedules')
    .description("list a queue's schedules, ordered by key")
    .argument('<name>', 'queue name')
    .option('--prefix <text>', 'only keys that start with the text')
    .option('--limit <n>', `maximum number of schedules (default: ${LIMIT})`);
  sessionAction<ListFlags>(list, async (session, { prefix, limit }, name) => {
    const call = { operation: 'queue-schedules', name, query: definedFields({ prefix }) } as const;
    const { items, next, text } = await fetchPages(session, call, wholeNumber('--limit', limit ?? LIMIT));
    const none = prefix ? 'no matching schedules' : 'there are no schedules: carillon queue schedule creates one';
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
    .argument('<key...>', 'schedule keys');
  sessionAction(remove, (session, _flags, name, ...keys) =>
    forEachItem(session, keys, async (key) => {
      const reply = await session.ask({ operation: 'queue-unschedule', name, query: { key } });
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
    .option('--limit <n>', `maximum number of entries (default: ${LIMIT})`);
  sessionAction<ListFlags>(fires, async (session, { limit }, name, key) => {
    const call = { operation: 'queue-schedule-fires', name, query: { key, from: '1970-01-01T00:00:00Z' } } as const;
    const { items, next, text } = await fetchPages(session, call, wholeNumber('--limit', limit ?? LIMIT));
    if (session.isJson) session.print(`${text}\n`);
    else {
      const found = answerOf(await session.ask({ operation: 'queue-schedules', name, query: { key } }));
      session.print(firesTable(items, found.items[0]?.zone ?? found.items[0]?.timezone, 'no outcomes are recorded'));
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
    .argument(
      '[time...]',
      "a timestamp, or 08:00 for the most recent 08:00 in the schedule's time zone (default: the latest scheduled time)",
    );
  sessionAction(why, (session, _flags, name, key, ...words) => explainSchedule(session, name, key, words));
}

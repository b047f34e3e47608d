/** `carillon queue schedule`: saves one schedule from flags, or any number from a file. */
import { type Command, Option } from 'commander';
import {
  type QueueSchedules,
  type SavedSchedules,
  SCHEDULES_MAX,
  TIMING,
} from '../../../api/queue-schedules/schemas.ts';
import { INHERITED_OPTIONS } from '../../../api/runs/inherited-options.ts';
import { CodedError } from '../../../base/errors.ts';
import { membersOf, partsOf } from '../../../base/json/json-parts.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { requestParts } from '../../../client/request-parts.ts';
import type { JsonMap } from '../../../jobs/values/field-types.ts';
import { splitRuns } from '../../formats/run-list.ts';
import { oneLine, relativeTime } from '../common/output.ts';
import { overridesOf, type PayloadFlags, payloadFor, withPayloadFile } from '../common/override-flags.ts';
import { readText } from '../common/read-input.ts';
import { answerOf, type ClientFlags, type Session, sessionAction } from '../common/session.ts';
import { addEnqueueFlags, type EnqueueFlags, enqueueFields } from '../job/enqueue-flags.ts';
import { addJobOptions, fieldsOf, type JobFlags } from '../job/put-options.ts';

type ScheduleFlags = ClientFlags &
  JobFlags &
  EnqueueFlags &
  PayloadFlags & { readonly file?: string; readonly inherit?: boolean };
type Saved = SavedSchedules['schedules'];

/** Replaces the descriptions that apply only to jobs. */
const DESCRIPTIONS: Readonly<Record<string, string>> = {
  schedule: "'daily at 8am', a cron expression such as '0 8 * * *', '@every 1h', or @at and a time",
  timezone: 'time zone, such as Asia/Tokyo (default: that of the queue)',
  jitter: 'maximum delay after the scheduled time, up to 24h; each key gets a fixed delay',
  'starts-at':
    "scheduled times before this are skipped. A time without an offset, such as 2026-12-24 18:00, is in the schedule's time zone",
  'expires-at': 'scheduled times after this are skipped; same format as --starts-at',
  priority: "priority among the queue's waiting runs; higher goes first (default: that of the queue, or 0)",
};

export function addQueueSchedule(queue: Command): void {
  const schedule = queue
    .command('schedule')
    .description('create or replace a schedule that enqueues runs, such as one for each customer')
    .argument('<name>', 'queue name')
    .argument('[key]', 'any text that identifies the schedule')
    .option('-f, --file <file>', 'read schedules as JSON, one per line, from a file, or from standard input with -')
    .addOption(new Option('--inherit').hideHelp())
    .option('--no-inherit', "ignore the queue's calendars, jitter, catch-up policy and concurrency")
    .option('--payload <text>', 'payload of each run')
    .option('--payload-file <file>', 'read the payload from a file, or from standard input with -');
  addJobOptions(schedule, Object.keys(TIMING));
  addEnqueueFlags(schedule, Object.keys(INHERITED_OPTIONS));
  for (const option of schedule.options) option.description = DESCRIPTIONS[option.name()] ?? option.description;
  schedule.addHelpText(
    'after',
    `
Examples:
  carillon queue schedule reports customer-7 --schedule '0 8 * * *' --timezone Asia/Tokyo --payload '{"customer": 7}'
  echo '{"key": "customer-8", "schedule": "@daily", "payload": {"customer": 8}}' | carillon queue schedule reports -f -
  carillon queue schedules reports --limit 10000 --json | carillon queue schedule reports-v2 -f -`,
  );
  sessionAction<ScheduleFlags>(schedule, async (session, flags, name, key?: string) => {
    const saved = await save(session, name, await readSchedules(session, name, key, withPayloadFile(flags)));
    if (session.isJson) session.print(`${JSON.stringify({ schedules: saved })}\n`);
    else if (key === undefined) session.print(countsText(saved));
    else
      session.print(
        `schedule ${oneLine(key)} is ${saved[0]?.outcome}; ${await nextText(session, name, key, flags.type)}\n`,
      );
    return 0;
  });
}

/** Returns JSON texts, since parsing may round the numbers of a payload. */
async function readSchedules(
  { ask, note }: Session,
  name: string,
  key: string | undefined,
  flags: ScheduleFlags,
): Promise<readonly string[]> {
  const { file, payload } = flags;
  const job = payload === undefined ? undefined : answerOf(await ask({ operation: 'get', name }));
  const fields = { ...(fieldsOf(flags) as JsonMap), ...enqueueFields(flags), key, inherit: flags.inherit };
  const { body } = overridesOf({ ...flags, payload: payloadFor(job?.executor, flags) }, fields);
  if (file === undefined && key !== undefined && body !== undefined) return [body];
  if (file === undefined || body !== undefined)
    throw new CodedError('invalid', 'specify either a key with --schedule and other flags, or only --file');
  const text = readText(file, 'the schedules in', 'schedules');
  if (text.trim() === '') return [];
  return splitRuns(text, file === '-' ? 'standard input' : file).flatMap((item) => schedulesIn(item.text, note));
}

/** Unpacks the output of `queue schedules --json`. Any other value is taken as one schedule. */
function schedulesIn(text: string, note: Session['note']): readonly string[] {
  const value = JSON.parse(text) as Partial<QueueSchedules> | null;
  if (!Array.isArray(value?.items) || 'key' in value) return [text];
  if (value.next) note('the list of schedules is incomplete: raise the --limit of carillon queue schedules');
  return partsOf(membersOf(text).get('items') ?? '[]');
}

async function save({ ask, note }: Session, name: string, schedules: readonly string[]): Promise<Saved> {
  const saved: Saved[number][] = [];
  try {
    for (const part of requestParts(schedules, SCHEDULES_MAX, (text) => text)) {
      const body = `{"name":${JSON.stringify(name)},"schedules":[${part.join()}]}`;
      saved.push(...answerOf(await ask({ operation: 'queue-schedule', name, body })).schedules);
    }
  } catch (error) {
    if (saved.length > 0)
      note(`the first ${saved.length} of ${schedules.length} schedules were saved; it is safe to repeat the command`);
    throw error;
  }
  return saved;
}

function countsText(saved: Saved): string {
  const counts = ['created', 'updated', 'unchanged'].map(
    (word) => `${saved.filter(({ outcome }) => outcome === word).length} ${word}`,
  );
  return `${pluralize(saved.length, 'schedule')}: ${counts.join(', ')}\n`;
}

async function nextText({ ask }: Session, name: string, key: string, type: unknown): Promise<string> {
  const reply = await ask({ operation: 'queue-schedules', name, query: { key, consistent: 'true' } });
  const item = answerOf(reply).items.find((one) => one.type === type);
  return item?.next
    ? `next: ${relativeTime(item.next, Date.now(), item.zone ?? item.timezone)}`
    : 'it has no next time';
}

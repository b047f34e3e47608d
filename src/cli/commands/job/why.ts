/** `carillon job why`: explains what happened to a job at one of its scheduled times. */
import type { Command } from 'commander';
import type { Why } from '../../../api/job-schemas.ts';
import type { Run } from '../../../api/runs/schemas.ts';
import { formatTime, oneLine, staleCaveat } from '../common/output.ts';
import {
  answerOf,
  type ClientFlags,
  cellText,
  definedFields,
  itemsOf,
  type Session,
  sessionAction,
} from '../common/session.ts';

export function addWhy(job: Command): void {
  const why = job
    .command('why')
    .description('explain what happened to a scheduled run, or why it did not run')
    .argument('<name>', 'job name')
    .argument(
      '[time...]',
      "a timestamp, or 03:00 for the most recent 03:00 in the job's time zone (default: the latest scheduled time)",
    )
    .option('--key <key>', 'explain the queue schedule with this key')
    .addHelpText('after', '\nExamples:\n  carillon job why backup\n  carillon job why backup 03:00');
  sessionAction<ClientFlags & { readonly key?: string }>(why, async (session, { key }, name = '', ...words) => {
    if (key !== undefined) return explainSchedule(session, name, key, words);
    const time = words.length === 0 ? undefined : words.join(' ').replace(STEP_TIME, '$1');
    const reply = await ask(session, name, time);
    if (session.isJson) session.print(`${reply.text}\n`);
    else {
      let why = answerOf(reply);
      if (WHOLE_MINUTE.test(time ?? '') && isDueWithinMinute(why)) why = answerOf(await ask(session, name, why.next));
      session.print(`${await whyText(session, name, why)}${staleCaveat(reply, why.zone)}`);
    }
    return 0;
  });
}

export async function explainSchedule(
  session: Session,
  name: string,
  key: string,
  time: readonly string[],
  type?: string,
): Promise<number> {
  const reply = await session.ask({
    operation: 'queue-schedule-why',
    name,
    query: { key, time: time.join(' '), ...(type && { type }) },
  });
  const why = answerOf(reply);
  session.print(
    session.isJson
      ? `${reply.text}\n`
      : `${answerText(`schedule ${oneLine(key)}`, why)}${staleCaveat(reply, why.zone)}`,
  );
  return 0;
}

/** Matches a time pasted from this command's output, to strip the milliseconds that scheduled times never have. */
const STEP_TIME = /^(\d{1,2}:\d\d:\d\d)\.\d+$/;

/** Matches a time without seconds, which also refers to a run scheduled later in that minute. */
const WHOLE_MINUTE = /(?:^|[ T])\d{1,2}:\d\d(?!:)/;

function isDueWithinMinute(why: Why): why is Why & { readonly next: string } {
  return why.outcome === 'not-due' && Date.parse(why.next ?? '') - Date.parse(why.time ?? '') < 60_000;
}

function ask(session: Session, name: string, time: string | undefined) {
  return session.ask({ operation: 'why', name, query: definedFields({ time }) });
}

async function whyText(session: Session, name: string, why: Why): Promise<string> {
  const { time, outcome } = why;
  const subject = `job ${cellText(name)}`;
  const run = outcome === 'not-due' && time !== null ? await runAt(session, name, time) : undefined;
  if (run === undefined || time === null) return answerText(subject, why);
  if (run.scheduled_at === null) {
    const how = `run ${run.id}, started by ${run.cause}, was active then: ${run.state}`;
    return answerText(subject, { ...why, answer: `${how}; its output: carillon run logs ${run.id}${session.where}` });
  }
  const scheduledWhy = answerOf(await ask(session, name, run.scheduled_at));
  return answerText(subject, scheduledWhy, `, whose run was active at ${formatTime(Date.parse(time), why.zone)}`);
}

const RUNS_MAX = 1_000;

/** Finds the run that was active at a time: users often pass a start or end time instead of the scheduled time. */
async function runAt(session: Session, name: string, time: string): Promise<Run | undefined> {
  const reply = await session.ask({ operation: 'runs', name, query: { _end: String(RUNS_MAX) } });
  const runs = itemsOf(reply);
  const atMs = Date.parse(time);
  return runs.find(
    ({ created_at: from, finished_at: to }) =>
      Date.parse(from) < atMs + 1_000 && (to === null || atMs <= Date.parse(to)),
  );
}

function answerText(subject: string, { time, zone, answer, steps, run }: Why, aside = ''): string {
  const about = time === null ? '' : formatTime(Date.parse(time), zone);
  const lines = steps.map(({ at, text }) => `  ${stepTime(Date.parse(at), zone, about)}  ${text}`);
  const id = run === null ? [] : [`  run ${run}`];
  return `${[`${subject}${about && ` at ${about}`}${aside}: ${answer}`, ...lines, ...id].join('\n')}\n`;
}

/** Formats a step's time in the job's zone, with the date only if it differs from that of the scheduled time. */
function stepTime(atMs: number, zone: string, about: string): string {
  const [date = '', clock = ''] = formatTime(atMs, zone).split('T');
  const text = `${clock.slice(0, 8)}.${String(atMs % 1_000).padStart(3, '0')}`;
  return about.startsWith(date) ? text : `${date}T${text}`;
}

import type { Job, Preview } from '../../src/api/job-schemas.ts';
import { duration, formatTimeWithZone } from './time.ts';

/** `1 job`, `3,000 jobs`. */
export function count(number: number, one: string, many = `${one}s`): string {
  return `${number.toLocaleString('en')} ${number === 1 ? one : many}`;
}

/** `once`, `twice`, `3 times`. */
export function times(number: number): string {
  return number === 1 ? 'once' : number === 2 ? 'twice' : `${number} times`;
}

export function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** Describes a job whose oldest run has been queued unusually long. Returns undefined otherwise. */
export function queuedText({ waiting_since: since }: Pick<Job, 'waiting_since'>, nowMs: number): string | undefined {
  const waitedMs = nowMs - Date.parse(since ?? '');
  return waitedMs >= LONG_WAIT_MS ? `queued for ${duration(waitedMs)}` : undefined;
}

export const LONG_WAIT_MS = 60_000;

/** For example, `until 14:00: database migration`. */
export function endOfPause({ until, reason }: NonNullable<Job['paused']>, zone: string): string {
  const end = until === null ? 'until resumed' : `until ${formatTimeWithZone(until, zone)}`;
  return reason === '' ? end : `${end}: ${reason}`;
}

/** Describes the scheduled times that a DST change skips. Each sentence starts with a space. */
export function skippedTimes({ left_out: times }: Pick<Preview, 'left_out'>): string {
  const texts = times.map(({ local, clock_change: change }) => {
    const time = local.replace('T', ' ').replace(/:00$/, '');
    return ` ${time} is skipped: the clocks change ${change}.`;
  });
  return texts.join('');
}

/** Formats each entry as `team=shop`. */
export function pairsOf(map: Readonly<Record<string, string>> | null | undefined): readonly string[] {
  return Object.entries(map ?? {}).map(([name, value]) => `${name}=${value}`);
}

/**
 * Replaces the RFC 3339 timestamps in a sentence of the server with local times. Components use it through `ServerText`.
 * Quoted input, parts of longer words, examples, and times that are meant to be copied into a command, a schedule or a
 * field, stay as they are.
 */
export function withLocalTimes(text: string, zone: string, format = formatTimeWithZone): string {
  return text.replace(QUOTES_AND_INSTANTS, (found: string, offset: number) => {
    const isTime = /^\d/.test(found) && !Number.isNaN(Date.parse(found));
    return isTime && ![BEFORE_LITERAL, IN_COMMAND].some((literal) => literal.test(text.slice(0, offset)))
      ? format(found, zone)
      : found;
  });
}

const QUOTES_AND_INSTANTS =
  /"[^"]*"|\B'[^']*'\B|(?<![^\s(])\d{4}-\d\d-\d\dT\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d)(?=[).,;:!?]*(?:\s|$))/g;
const BEFORE_LITERAL = /(?:(?:--[a-z-]+|@at|@every \S+ from|write|with starts_at) |such as [^;]*)$/;
/** Matches the text before an argument of a suggested command. */
const IN_COMMAND = /\bcarillon(?: \S*[^\s.,;:)])+ $/;

/** Completes the server's description of a schedule with the events that also start the job. */
export function triggersText(meaning: string, job: Readonly<Record<string, unknown>>): string {
  const { schedule, nats_stream: stream, nats_subjects: subjects } = job;
  const hasSubjects = Array.isArray(subjects) && subjects.length > 0;
  const events = [
    stream ? `on messages in the stream ${stream}` : hasSubjects && `on NATS messages to ${subjects.join(', ')}`,
    (job['webhook'] || job['webhook_secret']) && 'on webhook deliveries',
  ].filter(Boolean);
  const isOnlyEvents = events.length > 0 && (!schedule || schedule === '@manually');
  return capitalize((isOnlyEvents ? events : [meaning, ...events]).join(', and '));
}

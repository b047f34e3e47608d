/** Validates the schedules of a request: their timing like a job's, and the rest like an enqueue request. */

import { CodedError } from '../../base/errors.ts';
import { membersOf, partsOf } from '../../base/json/json-parts.ts';
import { equivalentOf } from '../../base/text/foreign-names.ts';
import { nearestName } from '../../base/text/nearest-name.ts';
import { withDstRule } from '../../jobs/defaults.ts';
import { queueScheduleWarnings } from '../../jobs/field-warnings.ts';
import { OLD_DEFAULTS } from '../../jobs/fields/defaults-field.ts';
import { fullJob, type Job, shortJob } from '../../jobs/job.ts';
import { JOB_FIELDS } from '../../jobs/job-fields.ts';
import { RUN_OVERRIDES_BYTES_MAX, type RunOverrides } from '../../jobs/run.ts';
import { INHERITED_FIELDS } from '../../jobs/schedule/inheritance.ts';
import { scheduleMistakes } from '../../jobs/schedule/schedule-mistakes.ts';
import { toExpression, wordsNotes } from '../../jobs/schedule/schedule-words.ts';
import { withLiteralInputs } from '../../jobs/secrets/payload-references.ts';
import { maskedSecrets } from '../../jobs/secrets/plain-secrets.ts';
import { isJsonMap, type Json, type JsonMap } from '../../jobs/values/field-types.ts';
import { type QueueSchedule, TIMING_FIELDS, type Timing } from '../../scheduler/state/model/schedule-rows.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import { hasLocalTimes } from '../jobs/document-times.ts';
import { writeDocument } from '../jobs/job-diff.ts';
import { type DocumentContext, readJobDocument } from '../jobs/job-document.ts';
import { readBody, shorten } from '../json.ts';
import { invalid, quotedName } from '../problem.ts';
import { invalidField, listProblem, readFields } from '../query.ts';
import { type ApiContext, type ApiRequest, type Query, wallClockIn } from '../request.ts';
import { INHERITED_OPTIONS } from '../runs/inherited-options.ts';
import { parseOverrides, rawEnqueueOptions, readEnqueueOptions } from '../runs/overrides.ts';
import { overridesField } from '../runs/prepare-run.ts';
import { inlinePayload } from '../runs/store-payload.ts';
import { SCHEDULE_KEY } from './definitions.ts';
import type { ScheduleReads } from './reads.ts';
import { SCHEDULE_FIELDS, SCHEDULES_MAX, TIMING } from './schemas.ts';

const FIELD_NAMES = Object.keys(SCHEDULE_FIELDS);
const WARNINGS_MAX = 5;

interface RequestedSchedules {
  readonly schedules: readonly QueueSchedule[];
  readonly warnings: readonly string[];
}

/** Throws for the first invalid schedule. `items` is the field `schedules` of the request's body. */
export function readSchedules(
  context: ApiContext,
  request: ApiRequest,
  queue: JobView,
  items: Json | undefined,
  { find, hasTypedKeys, keepsCycles }: Pick<ScheduleReads, 'find' | 'hasTypedKeys'> & { readonly keepsCycles: boolean },
): RequestedSchedules {
  if (!Array.isArray(items) || items.length === 0 || items.length > SCHEDULES_MAX) {
    throw invalidField('schedules', null, `a list of 1 to ${SCHEDULES_MAX} schedules`, listProblem(items));
  }
  const texts = partsOf(membersOf(readBody(request.body).text).get('schedules') ?? '[]');
  const clock = wallClockIn(context, queue.zone);
  const keys = new Set<string>();
  const warnings: string[] = [];
  /** Most schedules share a few timings, each of which is validated once. */
  const timings = new Map<string, Timing>();
  const timingOf = (key: string, type: string | undefined, fields: JsonMap): Timing => {
    const row = hasLocalTimes(fields) ? find(key, type) : undefined;
    const stored = row && { startsAtMs: null, expiresAtMs: null, ...row.timing };
    const id = JSON.stringify([fields, stored]);
    const known = timings.get(id);
    if (known !== undefined) return known;
    const read = readTiming(context, queue, fields, { keepsCycles, ...(stored && { stored }) });
    timings.set(id, read.timing);
    // In a list, the notes would crowd out the warnings.
    const notes = items.length === 1 ? read.notes : [];
    warnings.push(...[...notes, ...read.warnings].map((warning) => `schedule ${quotedName(key)}: ${warning}`));
    return read.timing;
  };
  const schedules = items.map((item: Json, at): QueueSchedule => {
    if (!isJsonMap(item))
      throw invalidField(`schedules[${at}]`, item, 'an object with key and schedule', 'is not an object');
    try {
      rejectUnknownFields(item);
      rejectMaskedSecrets(item);
      // A schedule with `next` was read from a cluster or a backup, where it already had its meaning.
      const mistakes = item['next'] === undefined ? scheduleMistakes(item['schedule']) : [];
      if (mistakes.length > 0) throw invalid('', mistakes);
      const key = readKey(item);
      const type = (typeof item['type'] === 'string' && item['type']) || undefined;
      const id = JSON.stringify([key, hasTypedKeys ? type : undefined]);
      if (keys.has(id)) throw invalidField('key', key, 'each key once in a request', 'occurs twice');
      keys.add(id);
      const timing = timingOf(key, type, pick(withInherit(queue, item), [...Object.keys(TIMING), 'inherit']));
      const overrides = readPayload(queue.job, item, texts[at] ?? '{}');
      const options = readEnqueueOptions(
        rawEnqueueOptions(pick(item, Object.keys(INHERITED_OPTIONS))),
        clock,
        queue.job,
        request.rights,
      );
      return {
        key,
        timing,
        ...overridesField(overrides),
        ...(Object.keys(options).length > 0 && { terms: options }),
      };
    } catch (error) {
      if (!(error instanceof CodedError && error.faults?.length)) throw error;
      throw invalid(`schedule ${typeof item['key'] === 'string' ? quotedName(item['key']) : at + 1}`, error.faults);
    }
  });
  const more = warnings.length > WARNINGS_MAX ? [`and ${warnings.length - WARNINGS_MAX} more`] : [];
  const ignored = queueScheduleWarnings(
    fullJob(queue.job),
    (items as readonly JsonMap[]).map((item) => withInherit(queue, item)),
    Object.keys(TIMING),
  );
  return { schedules, warnings: [...ignored, ...warnings.slice(0, WARNINGS_MAX), ...more] };
}

export function readKey(fields: Query): string {
  const { allowed } = SCHEDULE_KEY.key;
  const given = fields['key'];
  // Only the first item of a list would count, and a large number has been rounded to another customer's.
  if (Array.isArray(given) || (typeof given === 'number' && !Number.isSafeInteger(given)))
    throw invalidField('key', given, allowed, 'is not a string');
  const { key } = readFields(SCHEDULE_KEY, fields);
  if (key === undefined) throw invalidField('key', '', allowed, 'is required');
  if (/\p{Surrogate}/u.test(key)) throw invalidField('key', key, allowed, 'is not valid Unicode');
  return key;
}

/** An ignored `tz` would run at the wrong time every day. A listed schedule can be saved with its read-only fields. */
function rejectUnknownFields(item: JsonMap): void {
  const readOnly = item['timezone'] === undefined ? ['next'] : ['next', 'zone'];
  const field = Object.keys(item).find((name) => !readOnly.includes(name) && !FIELD_NAMES.includes(name));
  if (field === undefined) return;
  const shown = shorten(field, 60);
  throw invalidField(
    shown,
    null,
    equivalentOf('schedule', shown) ?? nearestName(shown, FIELD_NAMES) ?? FIELD_NAMES.join(', '),
    'is not a field of a schedule',
  );
}

/** A runner sees passwords masked, and would overwrite them by saving a listed schedule. */
function rejectMaskedSecrets(item: JsonMap): void {
  const [field] = ['payload', 'headers'].flatMap((name) => maskedSecrets(name, item[name] ?? null));
  if (field !== undefined)
    throw invalidField(field, null, 'the real value, which operators can read', 'contains a masked secret');
}

/** The schedules of a queue that awaits its migration start to inherit with that migration. */
function withInherit({ job }: JobView, item: JsonMap): JsonMap {
  return job.defaults === OLD_DEFAULTS ? item : { ...item, inherit: item['inherit'] ?? true };
}

function readTiming(
  { backend, zones, clock }: ApiContext,
  queue: JobView,
  { inherit = null, ...given }: JsonMap,
  saving: Pick<DocumentContext, 'stored' | 'keepsCycles'>,
): { readonly timing: Timing; readonly warnings: readonly string[]; readonly notes: readonly string[] } {
  if (inherit !== null && typeof inherit !== 'boolean')
    throw invalidField('inherit', inherit, 'true or false', 'is not a boolean');
  const needsDstRule = queue.job.defaults !== OLD_DEFAULTS && (inherit !== true || queue.job.clockChange === null);
  const fields = needsDstRule ? withDstRule(given) : given;
  const schedule = fields['schedule'] ?? '';
  if (typeof schedule === 'string' && /^\s*$|@(?:manually|reboot)/i.test(toExpression(schedule, zones)))
    throw invalidField(
      'schedule',
      schedule,
      'a cron expression, @every or @at',
      schedule ? 'has no scheduled times' : 'is required',
    );
  const checking = {
    awaitsWorkers: true,
    ...backend.cluster.facts(),
    ...saving,
    zones,
    executors: ['worker'],
    defaultZone: queue.zone,
    nowMs: clock.now(),
  };
  const isGiven = (field: keyof Job): boolean => (fields[JOB_FIELDS[field].json] ?? '') !== '';
  const inheritedFields = inherit ? INHERITED_FIELDS.filter((field) => field !== 'timezone' && !isGiven(field)) : [];
  const inherited = writeDocument(fullJob({ name: 'schedule', ...pick(queue.job, inheritedFields) })) as JsonMap;
  const { job, warnings } = readJobDocument(
    { ...fields, ...inherited, name: 'schedule', executor: 'worker' },
    checking,
  );
  // With `inherit`, an explicit default overrides the queue's setting, so it is stored.
  const own = inherit ? { ...pick(job, TIMING_FIELDS.filter(isGiven)), inherit } : pick(shortJob(job), TIMING_FIELDS);
  return {
    timing: { schedule: job.schedule, ...own },
    warnings: [...warnings, ...backend.schedules.calendarWarnings(job, checking.nowMs)],
    notes: wordsNotes(schedule, job.schedule),
  };
}

/** `text` is the schedule as it was written, since parsing may round numbers. */
function readPayload(job: Job, item: JsonMap, text: string): RunOverrides {
  const overrides = withLiteralInputs(parseOverrides(job, pick(item, ['payload']), membersOf(text).get('payload')));
  const inline = inlinePayload(job, overrides);
  if (inline !== undefined) return inline;
  throw invalidField('payload', null, `${RUN_OVERRIDES_BYTES_MAX} bytes in a schedule`, 'is too large');
}

function pick<Fields extends object, Name extends keyof Fields>(
  fields: Fields,
  names: readonly Name[],
): Pick<Fields, Name> {
  const given = names.filter((name) => fields[name] !== undefined);
  return Object.fromEntries(given.map((name) => [name, fields[name]])) as Pick<Fields, Name>;
}

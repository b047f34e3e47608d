/** Converts the job list of Dkron, another scheduler, to Carillon jobs. */
import { unknownFields, withFieldNames } from '../../api/jobs/unknown-fields.ts';
import { CodedError } from '../../base/errors.ts';
import { EXECUTORS } from '../../jobs/executor-kinds/executor-kinds.ts';
import { faithfulDocumentOf, type Imported, type ImportedJob, type Note } from '../../jobs/import/import.ts';
import { DOCUMENT_FIELDS } from '../../jobs/job-fields.ts';
import { nextInstant } from '../../jobs/schedule/next.ts';
import { dependsOnName, parseSchedule, readDkronAfter } from '../../jobs/schedule/schedule.ts';
import { formatDuration } from '../../jobs/schedule/time/duration.ts';
import { parseInstant } from '../../jobs/schedule/time/instant.ts';
import type { Zones } from '../../jobs/schedule/time/zone.ts';
import { differenceNotes } from './dkron-differences.ts';
import { namesFor } from './valid-names.ts';

export interface DkronOptions {
  readonly zones: Zones;
  /** Candidate time zones of the Dkron servers. The first that best matches the reported next times is used. */
  readonly serverZones: readonly string[];
  readonly tags?: Readonly<Record<string, string>> | undefined;
}

type Fields = Readonly<Record<string, unknown>>;

export function importDkron(value: unknown, { zones, serverZones, tags }: DkronOptions): Imported {
  const documents = (Array.isArray(value) ? value : [value]).map((item, place) => {
    if (item === null || typeof item !== 'object' || typeof item.name !== 'string')
      throw new CodedError('invalid', `item ${place + 1} is not a job: expected the response of /v1/jobs`);
    return withFieldNames(item as Fields);
  });
  const reported = documents.flatMap(reportedTime);
  const ranked = serverZones.map((zone) => ({ zone, wrong: countMismatches(reported, zone, zones) }));
  const { zone, wrong } = ranked.reduce((best, other) => (other.wrong < best.wrong ? other : best));
  const notes: Note[] = [];
  // The zone is a guess if several candidates fit equally well, as London and UTC do in winter.
  const isGuess = serverZones.length > 1 && ranked.filter((other) => other.wrong === wrong).length > 1;
  if (isGuess && wrong === 0 && documents.some(isInServerZone)) {
    const text = `jobs without a timezone are read in ${zone}: if Dkron's servers have another one, name it with --timezone`;
    notes.push({ place: '', text });
  }
  if (wrong > 0) {
    const text = `the next times that Dkron reports for ${wrong} schedules do not match ${zone}: set the zone of its servers with --timezone`;
    notes.push({ place: '', text });
  }
  notes.push(...documents.flatMap((document) => unlinkedDependents(document, documents)));
  notes.push(...differenceNotes(documents.map(upgradeLegacyFormat)));
  const names = namesFor(documents.map(({ name }) => String(name)));
  return { jobs: documents.map((document) => jobOf(document, { zone, tags, names })), notes };
}

/** Dkron runs a job's `dependent_jobs` even if their `parent_job` does not point back to it. */
function unlinkedDependents(parent: Fields, documents: readonly Fields[]): readonly Note[] {
  const dependents = Array.isArray(parent['dependent_jobs']) ? parent['dependent_jobs'] : [];
  const place = String(parent['name']);
  return dependents
    .filter((name) => documents.some((job) => job['name'] === name && job['parent_job'] !== place))
    .map((name) => ({ place, text: `Dkron runs ${name} after it: set the parent_job of ${name}` }));
}

/** Dkron uses the servers' zone unless the job sets one, and always for descriptors such as `@daily`. */
function isInServerZone({ schedule, timezone }: Fields): boolean {
  const text = String(schedule ?? '');
  if (text === '' || /^(?:CRON_)?TZ=|^@(?:every|at|after|manually)\b/i.test(text)) return false;
  return text.startsWith('@') || (timezone ?? '') === '';
}

function reportedTime(document: Fields): readonly ReportedTime[] {
  const nextMs = readNext(document['next']);
  // Until a job's `starts_at`, Dkron reports that value as its next time, which says nothing about the zone.
  if (
    nextMs === undefined ||
    nextMs === readNext(document['starts_at']) ||
    document['disabled'] === true ||
    !isInServerZone(document)
  )
    return [];
  return [{ name: String(document['name']), schedule: String(document['schedule']), nextMs }];
}

interface Context extends Pick<DkronOptions, 'tags'> {
  /** The Dkron servers' time zone. */
  readonly zone: string;
  readonly names: ReadonlyMap<string, string>;
}

function jobOf(written: Fields, { zone: serverZone, tags, names }: Context): ImportedJob {
  const document = upgradeLegacyFormat(written);
  const name = String(document['name']);
  const renamed = names.get(name) ?? name;
  const own = Object.fromEntries(
    DOCUMENT_FIELDS.flatMap(({ json }) => (isSet(json, document[json]) ? [[json, document[json]]] : [])),
  );
  const notes: string[] = [];
  if (renamed !== name) notes.push(`Dkron calls it ${name}, but job names must be lower-case here`);
  const others = unknownFields(document);
  if (others.length > 0) notes.push(`these fields are not supported and were dropped: ${others.join(', ')}`);
  const { schedule, fields } = readDkronSchedule(String(document['schedule'] ?? ''), name, renamed);
  const isServers = isInServerZone(document);
  const timezone = isServers ? serverZone : own['timezone'];
  if (isServers && own['timezone'] !== undefined && own['timezone'] !== serverZone)
    notes.push(`Dkron reads ${schedule} in the zone of its servers, and not in ${own['timezone']}`);
  const interpreter = interpreterOf(own);
  if (interpreter !== undefined) notes.push(`Dkron reads its lines with /bin/sh, and Carillon with ${interpreter}`);
  const executor = String(own['executor'] ?? '');
  if (executor !== '' && !Object.hasOwn(EXECUTORS, executor))
    notes.push(`${executor} is a plugin of Dkron: write a program of that name for --executors-dir`);
  return {
    place: name,
    document: faithfulDocumentOf({
      displayname: renamed === name ? undefined : name,
      ...own,
      name: renamed,
      parent_job: names.get(String(own['parent_job'])) ?? own['parent_job'],
      schedule,
      timezone,
      ...fields,
      ...taskOf(own),
      ...(tags && { tags }),
    }),
    comment: '',
    notes,
  };
}

/** Upgrades the format of early Dkron versions, which had the command and environment as top-level fields. */
function upgradeLegacyFormat({ shell, environment_variables: variables, ...document }: Fields): Fields {
  const { command, executor } = document;
  const pairs = Array.isArray(variables) ? variables.map((line) => String(line).split(/=(.*)/s, 2)) : [];
  // In Carillon, a top-level `command` always runs in a shell.
  const isPlain = shell === false && Boolean(command) && !executor;
  return {
    ...document,
    ...(pairs.length === 0 ? {} : { env: Object.fromEntries(pairs) }),
    ...(isPlain ? { command: undefined, executor: 'shell', executor_config: { command } } : {}),
  };
}

/** Whether a Dkron field has a non-default value. */
function isSet(field: string, value: unknown): boolean {
  if (value === undefined || value === null || value === '' || value === false || value === 0) return false;
  if (typeof value === 'object' && Object.keys(value).length === 0) return false;
  return field !== 'concurrency' || value !== 'allow';
}

/** Returns the interpreter in a shell command's shebang line, which Dkron ignores. */
function interpreterOf({ executor, executor_config: config }: Fields): string | undefined {
  const { command, shell } = (config ?? {}) as Fields;
  const [, program] = /^#! *(\S.*)/.exec(String(command ?? '')) ?? [];
  return executor === 'shell' && shell === 'true' && program?.trim() !== '/bin/sh' ? program?.trim() : undefined;
}

/** Converts a shell command to the top-level `command` shorthand. */
function taskOf({ executor, executor_config: config }: Fields): Fields {
  const { command, shell, ...others } = (config ?? {}) as Fields;
  if (executor !== 'shell' || shell !== 'true' || typeof command !== 'string') return {};
  return { executor: undefined, command, executor_config: Object.keys(others).length === 0 ? undefined : others };
}

interface DkronSchedule {
  readonly schedule: string;
  /** Additional job fields that the schedule requires. */
  readonly fields: Readonly<Record<string, string>>;
}

/** Converts a schedule. `~` is hashed from the job name, so a renamed job gets fixed values to keep its times. */
function readDkronSchedule(text: string, name: string, renamed: string): DkronSchedule {
  const after = readDkronAfter(text);
  if (after === undefined) return { schedule: name === renamed ? text : withNumbers(text, name), fields: {} };
  const { schedule, catchUp, catchUpWithinMs } = after;
  const within = catchUpWithinMs === null ? {} : { catch_up_within: formatDuration(catchUpWithinMs) };
  return { schedule, fields: { catch_up: catchUp ?? 'all', ...within } };
}

function withNumbers(text: string, name: string): string {
  const parsed = dependsOnName(text) ? parseSchedule(text, name) : undefined;
  if (parsed?.type !== 'schedule' || parsed.schedule.type !== 'cron') return text;
  const { zone, lines } = parsed.schedule;
  return `${zone === null ? '' : `TZ=${zone} `}${lines[0].text}`;
}

interface ReportedTime {
  readonly name: string;
  readonly schedule: string;
  readonly nextMs: number;
}

function countMismatches(reported: readonly ReportedTime[], zone: string, zones: Zones): number {
  const table = zones.table(zone);
  if (table === undefined) return reported.length;
  return reported.filter(({ name, schedule: text, nextMs }) => {
    const parsed = parseSchedule(text, name);
    if (parsed.type === 'fault' || parsed.schedule.type !== 'cron') return false;
    return nextInstant(parsed.schedule, { zone: table, anchorMs: 0 }, nextMs - 1) !== nextMs;
  }).length;
}

/** Returns undefined if there is no next time, which Dkron reports as the zero time. */
function readNext(value: unknown): number | undefined {
  const ms = typeof value === 'string' ? parseInstant(value) : undefined;
  return ms !== undefined && ms > 0 ? ms : undefined;
}

/** Runs `carillon import`: reads the source, converts and validates its jobs, and writes them out. */
import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { readJobDocument } from '../../../api/jobs/job-document.ts';
import { invalid } from '../../../api/problem.ts';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { outboundFetch } from '../../../base/net/system-outbound-fetch.ts';
import { decodeText, parseJsonText } from '../../../base/text/decode.ts';
import { EXECUTORS } from '../../../jobs/executor-kinds/executor-kinds.ts';
import { importCrontab } from '../../../jobs/import/crontab.ts';
import { hasUserColumn, readCrontabLines } from '../../../jobs/import/crontab-lines.ts';
import { documentOf, type Imported, type ImportedJob, type JobFields, type Note } from '../../../jobs/import/import.ts';
import { matchPrevious } from '../../../jobs/import/previous-jobs.ts';
import type { Json } from '../../../jobs/job.ts';
import type { JobCheckContext } from '../../../jobs/job-check.ts';
import { jobMistakes, passedTime } from '../../../jobs/job-mistakes.ts';
import { createIntlZones } from '../../../jobs/schedule/time/intl-zones.ts';
import type { Zones } from '../../../jobs/schedule/time/zone.ts';
import { unknownZone, ZONE_SYNTAX } from '../../../jobs/schedule/time/zone-names.ts';
import { commandWarning } from '../../../jobs/shell/advice.ts';
import { parseJsonJobs } from '../../formats/parse-jobs.ts';
import { importDkron } from '../../import/dkron.ts';
import { importCronJobs } from '../../import/kubernetes.ts';
import type { TaskExecutor } from '../../import/kubernetes-task.ts';
import { readManifests } from '../../import/manifests.ts';
import { loadJobs } from '../apply/job-directory.ts';
import { readBody, readText } from '../common/read-input.ts';
import { extractBasicAuth, withScheme } from '../common/server-address.ts';
import { type OutFlags, writeImported } from './write-files.ts';

interface SourceFlags extends OutFlags {
  readonly timezone?: string;
  readonly tag?: readonly string[];
  readonly label?: readonly string[];
}

interface CrontabFlags extends SourceFlags {
  readonly userColumn?: boolean;
  readonly user?: string;
  readonly home?: string;
  readonly host?: string;
}

interface KubernetesFlags extends SourceFlags {
  readonly executor: TaskExecutor;
}

const SOURCES = { crontab: fromCrontab, dkron: fromDkron, kubernetes: fromKubernetes };
export type Source = keyof typeof SOURCES;

export async function importFrom(source: Source, file: string, flags: SourceFlags): Promise<number> {
  const zones = createIntlZones();
  const { timezone } = flags;
  if (timezone !== undefined && unknownZone(zones, timezone) !== undefined)
    throw new CodedError('invalid', `--timezone ${timezone}: not a zone; allowed: ${ZONE_SYNTAX}`);
  const labels = pairsOf('--label', flags.label);
  const found = await SOURCES[source](file, flags as KubernetesFlags);
  const jobs = found.jobs.map((job) => ({ ...job, document: withLabels(job.document, labels) }));
  if (flags.prune === true && found.jobs.length === 0)
    throw new CodedError('invalid', `${nameOf(file)} has no job, so --prune deletes no file: was it read in full?`);
  const previous = flags.out === undefined ? [] : (await loadJobs([flags.out])).jobs;
  const { jobs: named, gone, taken } = matchPrevious({ ...found, jobs }, previous);
  if (taken.length > 0) {
    const files = taken.map((job) => job.file).join(', ');
    const advice = 'use --host to prefix the job names, or write to another directory';
    throw new CodedError(
      'conflict',
      `nothing was written because these files contain jobs from another crontab: ${files}; ${advice}`,
    );
  }
  const checked = checkJobs({ ...found, jobs: named }, { zones, nowMs: Date.now() });
  return writeImported(nameOf(file), checked, { ...flags, gone });
}

function fromCrontab(file: string, { userColumn, timezone, tag, ...flags }: CrontabFlags): Imported {
  const text = readText(file, 'crontab', 'crontab');
  const commands = readCrontabLines(text).entries.map(({ command }) => command);
  const hasUsers = userColumn ?? hasUserColumn(file, text, commands);
  if (hasUsers === undefined) {
    const message = 'cannot tell whether it has a user column';
    throw new CodedError('invalid', `crontab ${file}: ${message}: pass --user-column or --no-user-column`);
  }
  // Cron stores user crontabs here, named after their owner.
  const [, owner] = /^\/var\/spool\/cron\/(?:crontabs\/|tabs\/)?([^/]+)$/.exec(file) ?? [];
  const { user = owner, home, host } = flags;
  const machine = host ?? (isLocalCrontab(file) ? ownHost() : '');
  const own = file === '-' ? (user ?? home) : file;
  const imported = importCrontab(text, {
    user,
    home,
    hasUsers,
    zone: timezone ?? localZone(),
    tags: pairsOf('--tag', tag),
    host,
    source: [machine, own].filter((part) => part).join(':') || undefined,
  });
  const isForOneMachine = host !== undefined || file.startsWith('/etc/');
  return isForOneMachine && tag === undefined ? { ...imported, notes: [...imported.notes, ANY_NODE] } : imported;
}

const ANY_NODE: Note = {
  place: '',
  text: 'the jobs run on any one node: to keep them on their machine, start its node with a tag, and import with --tag name=value',
};

/** Whether the crontab is assumed to be this machine's. A file elsewhere may be a copy from another machine. */
function isLocalCrontab(file: string): boolean {
  return /^(?:-$|\/etc\/|\/var\/spool\/)/.test(file);
}

/** Returns the short host name, or '' if it is meaningless (localhost or a container ID). */
function ownHost(): string {
  const [name = ''] = hostname().split('.');
  return /^(?:localhost|[0-9a-f]{12})$/.test(name) ? '' : name;
}

async function fromDkron(source: string, { timezone, tag }: SourceFlags): Promise<Imported> {
  const serverZones = timezone === undefined ? ['UTC', localZone()] : [timezone];
  return importDkron(await readDkronJobs(source), {
    zones: createIntlZones(),
    serverZones,
    tags: pairsOf('--tag', tag),
  });
}

function fromKubernetes(file: string, { executor, timezone: zone = 'UTC', tag }: KubernetesFlags): Imported {
  return importCronJobs(readManifests(readText(file, 'manifest', 'yaml'), nameOf(file)), {
    executor,
    zone,
    tags: pairsOf('--tag', tag),
  });
}

/** `apply --prune` uses these labels to find jobs whose files were deleted. */
function withLabels(document: JobFields, labels: Readonly<Record<string, string>> = {}): JobFields {
  const own = document['metadata'] as Readonly<Record<string, string>> | undefined;
  return Object.keys(labels).length === 0 ? document : documentOf({ ...document, metadata: { ...own, ...labels } });
}

function nameOf(file: string): string {
  return file === '-' ? 'standard input' : file;
}

function localZone(): string {
  return new Intl.DateTimeFormat().resolvedOptions().timeZone;
}

function pairsOf(flag: string, pairs: readonly string[] | undefined): Readonly<Record<string, string>> | undefined {
  if (pairs === undefined) return undefined;
  return Object.fromEntries(
    pairs.map((pair) => {
      const [, name, value] = /^([^=]+)=(.*)$/s.exec(pair) ?? [];
      if (name === undefined || value === undefined)
        throw new CodedError('invalid', `${flag} ${pair}: write name=value`);
      return [name, value];
    }),
  );
}

const DOWNLOAD_MS_MAX = 60_000;

export async function readDkronJobs(source: string): Promise<unknown> {
  const isAddress = /^https?:/i.test(source) || (/^[\w.-]+:\d+\/?$/.test(source) && !existsSync(source));
  if (isAddress) return parseJsonText(await download(source), 'the answer of Dkron');
  const texts = parseJsonJobs(readText(source, 'job file', 'jobs'), `job file ${source}`);
  return texts.flatMap(({ value }) => value);
}

/** Fetches the jobs from Dkron. `source` may be the URL of the server, its API or its web UI. */
async function download(source: string): Promise<string> {
  const url = new URL(withScheme(source));
  url.pathname = `${url.pathname.replace(/\/(?:v1|ui)(?:\/.*)?$/, '').replace(/\/+$/, '')}/v1/jobs`;
  url.hash = '';
  // Basic authentication, for a proxy in front of Dkron.
  const headers = extractBasicAuth(url);
  try {
    const response = await outboundFetch(url, { headers, signal: AbortSignal.timeout(DOWNLOAD_MS_MAX) });
    const subject = 'the answer of Dkron';
    if (response.ok) return decodeText(await readBody(response, subject, 'jobs'), subject);
    await response.body?.cancel();
    throw new CodedError('invalid', `${url} responded with status ${response.status}: is it a Dkron server?`);
  } catch (cause) {
    if (cause instanceof CodedError) throw cause;
    throw new CodedError('invalid', `no answer from ${url}: ${messageOf((cause as Error).cause ?? cause)}`, { cause });
  }
}

/**
 * Validates imported jobs as the server would, so that no file is written that the cluster would reject. Rejected jobs
 * and warnings become notes. Warnings change over time, so they are not written to the files.
 */
export function checkJobs(
  { jobs, notes, ...source }: Imported,
  at: { readonly zones: Zones; readonly nowMs: number },
): Imported {
  const context: JobCheckContext = {
    ...at,
    defaultZone: 'UTC',
    // Accept every executor that the jobs use: an unknown one may be a custom executor installed on the nodes.
    executors: [...new Set([...Object.keys(EXECUTORS), ...jobs.flatMap(({ document }) => executorOf(document))])],
    nodes: null,
  };
  const good: ImportedJob[] = [];
  const found: Note[] = [];
  for (const job of jobs) {
    try {
      const read = readJobDocument(job.document as unknown as Json, context);
      const warnings = read.warnings.concat(commandWarning(read.job) ?? []);
      const mistakes = jobMistakes(read.job, undefined, job.document['schedule']);
      if (mistakes.length > 0) throw invalid('', mistakes);
      // The cluster refuses a new job that would never run, unless it is disabled.
      const isOver = !read.job.disabled && passedTime(read.job, at.nowMs).length > 0;
      if (isOver) warnings.push('it is imported as a disabled job');
      good.push(isOver ? { ...job, document: { ...job.document, disabled: true } } : job);
      for (const text of warnings) found.push({ place: job.place, job: job.document.name, text });
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      found.push({ place: job.place, text: error.bareMessage, isLeftOut: true });
    }
  }
  return { ...source, jobs: good, notes: [...notes, ...found] };
}

function executorOf({ executor }: JobFields): readonly string[] {
  return typeof executor === 'string' && executor !== '' ? [executor] : [];
}

/** Words an incident report for people: what, how many, since when, the cause, a link and the next command. Nothing is escaped. */

import { counted } from '../../base/text/counted.ts';
import { MINUTE_MS } from '../../base/time-units.ts';
import { JOB_PROBLEM_KINDS } from '../../jobs/problems/job-kinds.ts';
import { definitionOf, nextCommand } from '../../jobs/problems/problems.ts';
import { describeLostAgent } from '../../jobs/runs/describe-wait.ts';
import { writeInstant, writeInstantIn } from '../../jobs/schedule/time/instant.ts';
import { UTC } from '../../jobs/schedule/time/zone.ts';
import { isMiss, isNodeDeath } from '../../jobs/stored-wording.ts';
import { roundDuration } from '../../jobs/values/field-types.ts';
import { explainMiss, remedyOfMiss } from '../missed-cause.ts';
import { DUPLICATE_NOTE, oneLine, plainLines, truncate } from '../plain-text.ts';
import { linkTo, type RenderContext } from '../template-variables.ts';
import { withHost } from './alerts.ts';
import {
  DISCARDED_RUNS,
  DROPPED_FAILURES,
  type Incident,
  type IncidentChange,
  type IncidentReport,
  NAMES_MAX,
  RESTORE,
} from './report.ts';

export interface ChangeText {
  readonly change: IncidentChange;
  readonly title: string;
  readonly detail: string;
  /** Further lines: expired runs, the jobs that have joined or recovered, and other errors. */
  readonly notes: readonly string[];
  readonly link: string;
  /** Empty once the incident has ended, unless it leaves work to do. */
  readonly command: string;
  /** The job's description, while an incident of one job is open. */
  readonly description: string;
}

export interface ReportText extends Pick<IncidentReport, 'omitted' | 'open'> {
  readonly changes: readonly ChangeText[];
  readonly cluster: string;
  readonly mayBeRepeated: boolean;
}

const LINE_CHARACTERS_MAX = 400;
const RESTORE_DETAIL =
  'Open incidents are reported again, unless they are acknowledged. Other incidents that opened after the restored state was saved get no further message: check their jobs, and close them yourself.';
const PREFIXES = { opened: '', updated: 'Update: ', repeated: 'Still open: ', resolved: '' } as const;

export function describeReport(report: IncidentReport, mayBeRepeated: boolean, sender: RenderContext): ReportText {
  const { atMs, omitted, open } = report;
  const line = (text: string): string => truncate(oneLine(text), LINE_CHARACTERS_MAX);
  const changes = report.changes.map((stored): ChangeText => {
    const change = explained(stored);
    const since = formatSince(change, atMs, sender);
    const parts = { change: stored, link: linkOf(change, sender.publicUrl), notes: notesOf(change).map(line) };
    const ended = { ...parts, command: '', description: '' };
    if (change.kind === RESTORE)
      return { ...ended, title: line(`Cluster ${sender.cluster} was restored at ${since}`), detail: RESTORE_DETAIL };
    if (change.kind === DISCARDED_RUNS) {
      const { count, summary, advice = '', command = '' } = change;
      const title = `${counted(count, 'active run')} of ${jobsOf(change)} ${count === 1 ? 'was' : 'were'} discarded at ${since}: ${summary}`;
      return { ...ended, command, title: line(title), detail: advice, link: `${sender.publicUrl}/ui` };
    }
    const isPast = change.isPast === true && change.jobs > 0;
    if (change.change === 'resolved' && !isPast)
      return { ...ended, title: line(endTitle(change, sender.cluster)), detail: endDetail(change, since, atMs) };
    const title = isPast ? pastTitle(change, since) : openTitle(change, since, sender.cluster);
    // The remedy of any other problem would be outdated.
    const leavesWork = isFailing(change) || change.kind === 'missed' || change.kind === 'unretried-failures';
    const prefixed = line(`${PREFIXES[change.change]}${title}`);
    if (isPast && !leavesWork) return { ...ended, title: prefixed, detail: '' };
    const description = plainLines(change.description ?? '');
    return { ...parts, title: prefixed, description, detail: line(detailOf(stored)), command: commandOf(change) };
  });
  return { changes, omitted, open, mayBeRepeated, cluster: oneLine(sender.cluster) };
}

export function plainReport(text: ReportText): string {
  const paragraphs = text.changes.map(({ title, detail, notes, description, link, command, change }) =>
    [title, detail, ...notes, description, link, command, namesLine(change)].filter(Boolean).join('\n'),
  );
  return `${[...paragraphs, footerOf(text)].join('\n\n')}\n`;
}

/** Empty for a single job, whose name is in the title. */
export function namesLine(change: IncidentChange, namesMax: number = NAMES_MAX): string {
  return change.jobs < 2 ? '' : listOf(change, namesMax);
}

function expiryNote({ count, sinceMs }: NonNullable<IncidentChange['expired']>, job: string | undefined): string {
  const command = `carillon run list ${job === undefined ? '' : `--job ${job} `}--phase missed --since ${writeInstant(sinceMs)}`;
  return `${counted(count, 'run')} expired (start_within or expires_in): ${command}`;
}

function notesOf({ jobs, names, expired, joined, recovered, otherCauses = [] }: IncidentChange): readonly string[] {
  return [
    ...(expired === undefined ? [] : [expiryNote(expired, jobs === 1 ? names[0] : undefined)]),
    ...(joined === undefined || jobs === 1 ? [] : [`New: ${listOf(joined, NAMES_MAX)}`]),
    ...(recovered === undefined ? [] : [`Affected earlier, but no longer: ${listOf(recovered, NAMES_MAX)}`]),
    ...otherCauses.map((cause) => `For example, ${cause}`),
  ];
}

function listOf({ jobs, names }: Pick<Incident, 'jobs' | 'names'>, namesMax: number): string {
  const shown = names.slice(0, namesMax).map(oneLine);
  if (shown.length === 0) return '';
  return `${shown.join(', ')}${jobs > shown.length ? `, … and ${(jobs - shown.length).toLocaleString('en')} more` : ''}`;
}

/** `shown` is the number of changes for which the message has room. */
export function footerOf(text: ReportText, shown: number = text.changes.length): string {
  const hidden = text.changes.slice(shown);
  const more = hidden.length + text.omitted.open + text.omitted.resolved;
  const ended = hidden.filter(({ change }) => change.change === 'resolved').length + text.omitted.resolved;
  const split = `${(more - ended).toLocaleString('en')} open, ${ended.toLocaleString('en')} ended`;
  return [
    more === 0 ? '' : `… and ${counted(more, 'more change')} (${split}): carillon run failures`,
    text.open === 0 ? `Cluster ${text.cluster}` : `${counted(text.open, 'open incident')} in cluster ${text.cluster}`,
    text.mayBeRepeated ? DUPLICATE_NOTE : '',
  ]
    .filter(Boolean)
    .join(' · ');
}

/** Stored causes group failures, so they have codes, and omit the node and the host. */
function explained(change: IncidentChange): IncidentChange {
  const { kind, cause, host } = change;
  const node = lostNodeOf(change);
  if (node !== undefined && isNodeDeath(cause)) return { ...change, cause: `node ${node} died` };
  const words = isMiss(cause) ? explainMiss(cause) : cause;
  if (node === undefined) return { ...change, cause: withHost(words, host) };
  return { ...change, cause: kind === 'unretried-failures' ? `${describeLostAgent(node)}; ${words}` : words };
}

function lostNodeOf({ key }: IncidentChange): string | undefined {
  return /^agent-down (.+)/.exec(key)?.[1];
}

/** Runs can be lost with a node that no job needs, so the cluster may have no problem that supplies the advice. */
function lostNodeAdvice(change: IncidentChange): string {
  const node = lostNodeOf(change);
  if (node === undefined) return '';
  const check = change.isPast
    ? ''
    : ` Check the process and network of node ${node}, and restart it if it has stopped or hangs.`;
  if (!isNodeDeath(change.cause)) return check && `.${check}`;
  return `.${check} The failed runs may have done some or all of their work, and will not be retried automatically.`;
}

function endDetail({ jobs, sinceMs, endedMs, leftovers }: IncidentChange, since: string, atMs: number): string {
  const elapsed = (fromMs: number): string => roundDuration(1_000 * Math.max(1, Math.round((atMs - fromMs) / 1_000)));
  const quiet = endedMs !== undefined && atMs - endedMs >= MINUTE_MS ? `; quiet for the last ${elapsed(endedMs)}` : '';
  const { kept = 0, dropped = 0 } = leftovers ?? {};
  return [
    `Open for ${elapsed(sinceMs)}, from ${since}${quiet}`,
    kept > 0 && `${counted(kept, 'failed run')} left to retry or discard`,
    dropped > 0 && `${counted(dropped, 'failed run')} dropped ${lifetimeOf(jobs)}`,
  ]
    .filter(Boolean)
    .join(' · ');
}

function lifetimeOf(jobs: number): string {
  return `since the ${jobs === 1 ? 'job was' : 'jobs were'} created`;
}

function openTitle(change: IncidentChange, since: string, cluster: string): string {
  const { kind, jobs } = change;
  const subject = `${jobsOf(change)} ${jobs === 1 ? 'has' : 'have'}`;
  if (jobs === 0) return `Problem in cluster ${cluster} since ${since}: ${problemOf(change)}`;
  if (kind === DROPPED_FAILURES)
    return `${subject} been dropping failed runs since ${since}: keep_failures is exceeded`;
  if (!isFailing(change)) return `${subject} needed attention since ${since}: ${problemOf(change)}`;
  const verb = kind === 'stray-failures' ? 'failed now and then' : 'been failing';
  return `${subject} ${verb} since ${since}${change.cause === '' ? '' : `: ${change.cause}`}`;
}

function pastTitle(change: IncidentChange, since: string): string {
  const { jobs, caveat, kind } = change;
  if (!isFailing(change))
    return `${jobsOf(change)} had a problem at ${since}${caveat === undefined ? '' : `, and ${caveat}`} (was: ${problemOf(change)})`;
  const outcome = caveat ?? `${jobs === 1 ? 'has' : 'have'} succeeded since`;
  const verb = kind === 'stray-failures' ? 'failed now and then from' : 'failed at';
  return `${jobsOf(change)} ${verb} ${since}, and ${outcome}: ${problemOf(change)}`;
}

/** The caveat comes first, so that a truncated title cannot pass for a recovery. */
function endTitle(change: IncidentChange, cluster: string): string {
  const { jobs, caveat, cause } = change;
  const subject = jobs === 0 ? `in cluster ${cluster}` : `for ${jobsOf(change)}`;
  if (caveat !== undefined) return `Closed ${subject}, but ${caveat} (was: ${problemOf(change)})`;
  if (!isFailing(change) || jobs === 0) return `Resolved ${subject} (was: ${problemOf(change)})`;
  return `Resolved: ${jobsOf(change)} ${jobs === 1 ? 'has' : 'have'} recovered${cause === '' ? '' : ` (was: ${cause})`}`;
}

function problemOf(change: IncidentChange): string {
  const { kind, jobs, summary, cause } = change;
  if (isFailing(change)) return cause || summary;
  // The summary of a job problem describes only the first job.
  const what = jobs > 1 && isOfJobs(change) ? definitionOf(kind).title : summary;
  return what.includes(cause) ? what : `${what}: ${cause}`;
}

function detailOf(change: IncidentChange): string {
  const { kind, jobs, count, cause, advice, isEscalated, isUndercounted, isPast, percent, runType } = change;
  if (kind === DROPPED_FAILURES)
    return `${count.toLocaleString('en')} dropped so far (${lifetimeOf(jobs)}). Dropped runs cannot be retried. ${advice}`;
  if (kind === 'unretried-failures' && isMiss(cause)) return remedyOfMiss(cause);
  if (!isFailing(change)) return advice || definitionOf(kind).remedy;
  const type = runType === undefined ? '' : ` (${count > 1 ? 'such as ' : ''}type ${runType})`;
  const share = percent === undefined ? '; most runs now fail' : `; ${percent}% of recent runs fail with this error`;
  return `${isUndercounted ? 'At least ' : ''}${counted(count, 'failed run')}${type}${isEscalated && !isPast ? share : ''}${lostNodeAdvice(change)}`;
}

function commandOf({ kind, jobs, names: [job], run, workflow }: IncidentChange): string {
  // The latest run, which `job why` explains, may have succeeded.
  if (isFailing({ kind }) && jobs === 1 && run !== undefined) return `carillon run show ${run}`;
  return nextCommand({
    kind: kind === DROPPED_FAILURES ? 'unretried-failures' : kind,
    ...(jobs === 1 && { job, run, workflow }),
  });
}

function linkOf({ jobs, names: [job], run = '', workflow, change, isPast }: IncidentChange, publicUrl: string): string {
  if (jobs !== 1 || job === undefined) return `${publicUrl}/ui`;
  if (change === 'resolved' && !isPast) return linkTo(publicUrl, job, '');
  return workflow === undefined
    ? linkTo(publicUrl, job, run)
    : `${publicUrl}/ui/workflows/${encodeURIComponent(workflow)}`;
}

/** Omits the date if it is that of the report. */
function formatSince(
  { sinceMs, firstMs = sinceMs, zone }: IncidentChange,
  atMs: number,
  { zones }: RenderContext,
): string {
  const table = zones.table(zone) ?? UTC;
  const since = writeInstantIn(firstMs, table);
  const date = since.slice(0, 10);
  return `${writeInstantIn(atMs, table).startsWith(date) ? '' : `${date} `}${since.slice(11, 16)} ${table.zone}`;
}

function isFailing({ kind }: Pick<IncidentChange, 'kind'>): boolean {
  return kind === 'failed-run' || kind === 'stray-failures';
}

function isOfJobs({ kind }: IncidentChange): boolean {
  return Object.hasOwn(JOB_PROBLEM_KINDS, kind);
}

function jobsOf({ jobs, names: [first] }: IncidentChange): string {
  return jobs === 1 && first !== undefined ? first : counted(jobs, 'job');
}

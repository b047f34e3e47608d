/** Renders an incident report for templates and JSON events. These describe its first change, as programs get only one. */
import { sha256Hex } from '../../base/hash.ts';
import type { Variables } from '../../jobs/options/templates.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { JobNotification } from '../notification.ts';
import { type RenderContext, variablesOf } from '../template-variables.ts';
import type { IncidentChange, IncidentReport } from './report.ts';
import { describeReport, namesLine, plainReport, type ReportText } from './report-text.ts';

interface RenderedReport {
  readonly message: JobNotification;
  readonly title: string;
  readonly variables: Variables;
  readonly report: ReportText;
}

const READABLE_KEY_CHARACTERS = 180;
/** Keeps `Output` small enough for a push notification. */
const OUTPUT_NAMES_MAX = 10;

/** The incident takes the place of the job, as a cluster problem does. */
export function renderReport(message: JobNotification, report: IncidentReport, sender: RenderContext): RenderedReport {
  const byName = new Intl.Collator('en', { numeric: true }).compare;
  const changes = report.changes.map((one) => ({ ...one, names: one.names.toSorted(byName) }));
  const text = describeReport({ ...report, changes }, message.mayBeRepeated, sender);
  const [first] = text.changes;
  if (first === undefined) throw new Error('the incident report has no changes');
  const { change, detail, notes, command, link } = first;
  const others = text.changes.length - 1 + report.omitted.open + report.omitted.resolved;
  const title = `${first.title}${others === 0 ? '' : ` (and ${others} more)`}`;
  const job = {
    ...message.job,
    ...(change.description && { description: change.description }),
    name: publicKey(sender.cluster, change.key),
    zone: change.zone,
  };
  const reason = change.cause || change.summary;
  const source = {
    ...{ id: message.id, happening: 'incident', job, title, reason, node: '', run: change.run ?? '' },
    startedMs: change.sinceMs,
    finishedMs: change.change === 'resolved' ? (change.endedMs ?? report.atMs) : null,
    isSuccess: change.change === 'resolved',
    output: [detail, ...notes, command, namesLine(change, OUTPUT_NAMES_MAX)].filter(Boolean).join('\n'),
  };
  const variables = {
    ...variablesOf(source, sender),
    Link: link,
    Report: plainReport(text),
    IncidentKey: job.name,
    IncidentState: stateOf(change),
    IncidentKind: change.kind,
  };
  return { message: { ...message, job, reason }, title, variables, report: text };
}

/** Unique across clusters, safe in a URL, and within the 255 characters of PagerDuty's `dedup_key`. */
export function publicKey(cluster: string, key: string): string {
  const whole = `cluster ${cluster} ${key}`;
  const readable = whole.replace(/[^\w.-]+/g, '-').slice(0, READABLE_KEY_CHARACTERS);
  const isLossless = /^[\w-]+( [\w.-]+)?$/.test(key) && readable.length === whole.length;
  return isLossless ? readable : `${readable}-${sha256Hex(whole).slice(0, 12)}`;
}

/** The additional fields of the JSON event. */
export function incidentFields(report: ReportText, variables: Variables): object {
  const first = report.changes[0];
  if (first === undefined) return {};
  const { change, kind, sinceMs, endedMs, summary, cause, jobs, names, count, advice, caveat, runType } = first.change;
  const { host, isPast, otherCauses, recovered, expired } = first.change;
  return {
    kind,
    incident: {
      ...{ key: variables.IncidentKey, state: variables.IncidentState, change, kind },
      since: writeInstant(sinceMs),
      ended_at: endedMs === undefined ? null : writeInstant(endedMs),
      ...{ summary, cause, jobs, names, count },
      ...(host !== undefined && { host }),
      ...(isPast && { is_past: true }),
      ...(otherCauses && { other_causes: otherCauses }),
      ...(recovered && { recovered: recovered.names }),
      ...(expired && { expired: expired.count }),
      ...(runType !== undefined && { run_type: runType }),
      command: first.command || null,
      advice: advice || null,
      caveat: (change === 'resolved' && caveat) || null,
    },
  };
}

function stateOf({ change }: IncidentChange): 'open' | 'resolved' {
  return change === 'resolved' ? 'resolved' : 'open';
}

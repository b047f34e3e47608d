/** Renders a notification as plain text, HTML or a JSON event. The fields here are unescaped plain text. */

import { splitLinks } from '../base/text/split-links.ts';
import type { Happening } from '../jobs/happening.ts';
import type { Variables } from '../jobs/options/templates.ts';
import { type ClusterNews, problemKey } from '../jobs/problems/cluster-events.ts';
import { attributesOf, renamedAttributes } from '../jobs/runs/run-attributes.ts';
import { writeInstant, writeInstantIn } from '../jobs/schedule/time/instant.ts';
import { UTC, type Zones } from '../jobs/schedule/time/zone.ts';
import { roundDuration } from '../jobs/values/field-types.ts';
import { incidentFields, publicKey, renderReport } from './incidents/render-report.ts';
import type { IncidentReport } from './incidents/report.ts';
import { footerOf, namesLine, plainReport, type ReportText } from './incidents/report-text.ts';
import { explainMiss } from './missed-cause.ts';
import { type JobNotification, runDurationMs } from './notification.ts';
import { DUPLICATE_NOTE, lastLines, oneLine, plainLines } from './plain-text.ts';
import { type RenderContext, variablesOf } from './template-variables.ts';

export interface RenderedNotification {
  readonly message: JobNotification;
  readonly title: string;
  /** The job's description, unless the notification reports a start or a success. */
  readonly description?: string;
  /** Labelled values for human readers. */
  readonly facts: readonly (readonly [name: string, value: string])[];
  /** The last lines of the run's output. */
  readonly output: string;
  readonly variables: Variables;
  /** Set on `incident`, in place of the facts and the output. */
  readonly report?: ReportText;
}

const OUTPUT_LINES = 30;
const NODES_SHOWN_MAX = 10;

const TITLES: Readonly<Record<Happening, (name: string) => string>> = {
  started: (name) => `${name} has started`,
  succeeded: (name) => `${name} succeeded`,
  failed: (name) => `${name} failed`,
  recovered: (name) => `${name} has recovered`,
  missed: (name) => `${name} was missed`,
  waiting: (name) => `${name} is waiting`,
  slow: (name) => `${name} is running long`,
  'not-started': (name) => `${name} has not started in time`,
  'not-succeeded': (name) => `${name} has not succeeded in time`,
  attention: (name) => `${name} needs attention`,
  problem: (name) => `${name} needs attention`,
  resolved: (name) => `Resolved for ${name}`,
  incident: (name) => `${name} needs attention`,
  summary: (name) => `${name}, summary`,
};

/** Event types for which the notification suggests a command. */
const SUGGESTS_REPAIR: ReadonlySet<Happening> = new Set(['failed', 'missed']);

export function renderNotification(message: JobNotification, sender: RenderContext): RenderedNotification {
  if (message.report !== undefined) return { ...renderReport(message, message.report, sender), facts: [], output: '' };
  if (message.cluster !== undefined) return renderProblem(message, message.cluster, sender);
  const { job, run, happening, endOf } = message;
  const name = oneLine(job.name);
  const reason = oneLine(message.kind === 'unretried-failures' ? explainMiss(message.reason) : message.reason);
  const title = `${TITLES[endOf === undefined ? happening : 'succeeded'](name)}${reason === '' ? '' : `: ${reason}`}`;
  const timeOf = timeFormatter(job.zone, sender.zones);
  const ranMs = runDurationMs(run);
  const needsRepair = SUGGESTS_REPAIR.has(happening) && message.approvalIn === undefined;
  // A manual run would lack the run's payload, inputs and logical time, and leave the failure or miss open.
  const [repair, command] =
    run === null ? ['Missed times', `job missed ${name} --since 7d`] : ['Retry', `run retry ${run.id}`];
  const facts = Object.entries({
    Job: job.displayName === '' ? '' : oneLine(job.displayName),
    ...renamedAttributes(run ?? undefined, (field) => field.charAt(0).toUpperCase() + field.slice(1)),
    Cluster: oneLine(sender.cluster),
    Due: timeOf(message.nominalMs),
    Started: timeOf(run?.startedMs ?? null),
    Ended: `${timeOf(run?.finishedMs ?? null)}${ranMs === null ? '' : `, after ${roundDuration(ranMs)}`}`,
    Attempts: run !== null && run.attempts > 1 ? String(run.attempts) : '',
    Node: nodesOf(run),
    Failures: message.failures > 1 ? `${message.failures} in a row` : '',
    'Last success': SUGGESTS_REPAIR.has(happening) ? lastSuccess(message, timeOf) : '',
    Next: timeOf(job.nextMs),
    Owner: oneLine(job.owner),
    Note: message.mayBeRepeated ? DUPLICATE_NOTE : '',
    'Workflow run': message.approvalIn === undefined ? '' : `${sender.publicUrl}/ui/workflows/${message.approvalIn}`,
    [repair]: needsRepair ? `carillon ${command} --url ${sender.publicUrl}` : '',
  }).filter(([, value]) => value !== '');
  const output = lastLines(run?.output ?? '', OUTPUT_LINES);
  const isSuccess = happening === 'succeeded' || happening === 'recovered' || happening === 'resolved';
  const description = isSuccess || happening === 'started' ? '' : plainLines(job.description ?? '');
  const variables = variablesOf(
    {
      id: message.id,
      job,
      run: run?.id ?? '',
      node: run?.node ?? '',
      startedMs: run?.startedMs ?? null,
      finishedMs: run?.finishedMs ?? null,
      isSuccess,
      happening,
      title,
      reason: message.reason,
      output: run?.output ?? '',
    },
    sender,
  );
  return { message, title, facts, output, variables, ...(description && { description }) };
}

export function renderPlainText(rendered: RenderedNotification): string {
  const { title, description, facts, output, variables, report } = rendered;
  if (report !== undefined) return plainReport(report);
  const width = Math.max(...facts.map(([name]) => name.length)) + 3;
  const lines = facts.map(([name, value]) => `${`${name}:`.padEnd(width)}${value}`);
  const shown = output === '' ? [] : ['', 'Last lines of output:', '', output];
  return [`${title}.`, '', ...(description ? [description, ''] : []), ...lines, '', variables.Link, ...shown, ''].join(
    '\n',
  );
}

/** Renders the JSON event. Field names match the API's responses. */
export function renderEvent({ message, title, variables, report }: RenderedNotification) {
  const { id, atMs, mayBeRepeated, job, run, reason, failures, heldBack } = message;
  return {
    id,
    happening: variables.Happening,
    ...(message.kind && { kind: message.kind }),
    ...(message.cluster && problemFields(message.cluster)),
    ...(report && incidentFields(report, variables)),
    at: writeInstant(atMs),
    text: title,
    reason,
    link: variables.Link,
    failures,
    held_back: heldBack,
    may_be_repeated: mayBeRepeated,
    job: {
      name: job.name,
      displayname: job.displayName,
      ...(job.description && { description: job.description }),
      owner: job.owner,
      owner_email: job.ownerEmail,
      metadata: job.labels,
      next: instantOrNull(job.nextMs),
    },
    scheduled_at: instantOrNull(message.nominalMs),
    run: run && {
      id: run.id,
      ...attributesOf(run),
      state: run.state,
      started_at: instantOrNull(run.startedMs),
      finished_at: instantOrNull(run.finishedMs),
      node_name: run.node,
      nodes: run.nodes,
      attempts: run.attempts,
      exit_code: run.exitCode,
      output: run.output,
    },
  };
}

function problemFields({ problem: { id, kind, subject, sinceMs }, advice }: ClusterNews): object {
  return { kind, problem: { id, subject, since: writeInstant(sinceMs), advice } };
}

/** Omits a success since this run started, which may be that of another target of the same run. */
function lastSuccess({ run, atMs, lastSuccessMs }: JobNotification, timeOf: (ms: number) => string): string {
  if (lastSuccessMs === null) return 'none yet';
  return lastSuccessMs < (run?.startedMs ?? atMs) ? timeOf(lastSuccessMs) : '';
}

function nodesOf(run: JobNotification['run']): string {
  if (run === null) return '';
  const others = run.nodes.filter((node) => node !== run.node);
  const more = others.length > NODES_SHOWN_MAX ? ` and ${others.length - NODES_SHOWN_MAX} more` : '';
  const shown = others.slice(0, NODES_SHOWN_MAX).join(', ');
  return `${run.node}${others.length === 0 ? '' : ` (also ran on ${shown}${more})`}`;
}

/** Returns a formatter for times in the job's time zone, to the second. */
function timeFormatter(zone: string, zones: Zones): (ms: number | null) => string {
  const table = zones.table(zone) ?? UTC;
  return (ms) => (ms === null ? '' : `${writeInstantIn(ms, table).slice(0, 19).replace('T', ' ')} ${table.zone}`);
}

export function instantOrNull(ms: number | null): string | null {
  return ms === null ? null : writeInstant(ms);
}

const STYLE = `
:root { color-scheme: light dark; }
body { margin: 0; font: 16px/1.5 system-ui, -apple-system, "Segoe UI", Roboto, sans-serif; color: #1d2430; background: #ffffff; }
main { display: block; max-width: 600px; margin: 0 auto; padding: 20px 16px; }
h1 { margin: 0 0 16px; font-size: 20px; line-height: 1.3; overflow-wrap: anywhere; }
p { margin: 0 0 12px; overflow-wrap: anywhere; }
table { border-collapse: collapse; width: 100%; }
th, td { padding: 6px 0; text-align: left; vertical-align: top; border-top: 1px solid #e2e6ec; overflow-wrap: anywhere; }
th { padding-right: 16px; font-weight: normal; white-space: nowrap; color: #5b6576; }
a { display: inline-block; margin: 20px 0; padding: 10px 18px; border-radius: 6px; color: #ffffff; background: #2457c5; text-decoration: none; }
p a { display: inline; margin: 0; padding: 0; color: inherit; background: none; text-decoration: underline; }
pre { margin: 8px 0 0; padding: 12px; border-radius: 6px; font: 13px/1.5 ui-monospace, Menlo, Consolas, monospace; white-space: pre-wrap; overflow-wrap: anywhere; background: #f2f4f7; }
@media (prefers-color-scheme: dark) {
  body { color: #e6e9ef; background: #14181f; }
  th, td { border-color: #2d3440; }
  th { color: #9aa5b6; }
  a { color: #0d1117; background: #8ab4ff; }
  pre { background: #1f2530; }
}`;

function factsHtml({ title, description = '', facts, output, variables }: RenderedNotification): readonly string[] {
  const rows = facts.map(([name, value]) => `<tr><th scope="row">${escaped(name)}</th><td>${escaped(value)}</td></tr>`);
  const shown = output === '' ? [] : ['<div>Last lines of output:</div>', `<pre>${escaped(output)}</pre>`];
  return [
    `<h1>${escaped(title)}</h1>`,
    ...descriptionHtml(description),
    `<table>${rows.join('\n')}</table>`,
    ...linkHtml(variables.Link),
    ...shown,
  ];
}

function reportHtml(report: ReportText): readonly string[] {
  const element = (tag: string, text: string): readonly string[] =>
    text === '' ? [] : [`<${tag}>${escaped(text)}</${tag}>`];
  return [
    ...report.changes.flatMap(({ title, detail, notes, description, command, link, change }) => [
      ...element('h1', title),
      ...[detail, ...notes].flatMap((text) => element('p', text)),
      ...descriptionHtml(description),
      ...element('pre', command),
      ...linkHtml(link),
      ...element('p', namesLine(change)),
    ]),
    ...element('p', footerOf(report)),
  ];
}

function descriptionHtml(description: string): readonly string[] {
  const parts = splitLinks(description)
    .map(escaped)
    .map((part, index) => (index % 2 === 0 ? part.replaceAll('\n', '<br>') : `<a href="${part}">${part}</a>`));
  return description === '' ? [] : [`<p>${parts.join('')}</p>`];
}

function linkHtml(link: string): readonly string[] {
  return /^https?:/.test(link) ? [`<a href="${escaped(link)}">Open in Carillon</a>`] : [];
}

export function renderHtml(rendered: RenderedNotification): string {
  const { title, report } = rendered;
  const content = report === undefined ? factsHtml(rendered) : reportHtml(report);
  return [
    '<!doctype html>',
    '<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width">',
    `<meta name="color-scheme" content="light dark"><title>${escaped(title)}</title><style>${STYLE}</style></head>`,
    `<body><main>${content.join('\n')}`,
    '</main></body></html>',
    '',
  ].join('\n');
}

function escaped(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;').replaceAll('"', '&quot;');
}

/** The event type that templates and JSON events show for a test. */
export const TEST_EVENT = 'test';

/** A test refers to no run, so that heartbeat monitors do not count it as one. */
export function renderTestNotification(
  job: JobNotification['job'] | null,
  atMs: number,
  sender: RenderContext,
): RenderedNotification {
  const title = job === null ? 'Test notification' : `Test notification for ${job.name}`;
  return renderNotice({ title, happening: TEST_EVENT, job }, atMs, sender);
}

/** Renders a notice that concerns no run. Its event type appears only in templates and JSON events. */
export function renderNotice(
  notice: { readonly title: string; readonly happening: string; readonly job?: JobNotification['job'] | null },
  atMs: number,
  sender: RenderContext,
): RenderedNotification {
  const { title, happening, job = null } = notice;
  const message: JobNotification = {
    id: `${happening}-${atMs}`,
    happening: 'summary',
    atMs,
    mayBeRepeated: false,
    job: job ?? { ...NO_JOB, name: happening === TEST_EVENT ? TEST_EVENT : sender.cluster },
    ...NO_RUN,
  };
  const rendered = renderNotification(message, sender);
  // A template that opens and resolves alerts must leave none open after a test.
  const incident = happening === TEST_EVENT && {
    IncidentKey: publicKey(sender.cluster, TEST_EVENT),
    IncidentState: 'resolved',
    IncidentKind: TEST_EVENT,
  };
  const link = job === null ? { Link: sender.publicUrl } : {};
  return {
    ...rendered,
    title,
    variables: { ...rendered.variables, ...link, ...incident, Title: title, Happening: happening },
  };
}

export function clusterNotification(cluster: ClusterNews, mayBeRepeated: boolean): JobNotification {
  const { happening, problem, atMs } = cluster;
  return {
    ...{ ...NO_RUN, job: NO_JOB, cluster, atMs, mayBeRepeated },
    id: `${happening}-${problem.id}`,
    happening: happening === 'cluster-problem' ? 'failed' : 'recovered',
    reason: problem.text,
  };
}

export function incidentNotification(report: IncidentReport, mayBeRepeated: boolean): JobNotification {
  return { ...NO_RUN, job: NO_JOB, id: report.id, happening: 'incident', atMs: report.atMs, mayBeRepeated, report };
}

/** The problem takes the place of the job, so a template that opens and resolves incidents by `JobName` works for both. */
function renderProblem(message: JobNotification, news: ClusterNews, sender: RenderContext): RenderedNotification {
  const { happening, problem, advice, atMs } = news;
  const isSuccess = happening === 'cluster-recovered';
  const job = { ...message.job, name: `cluster ${sender.cluster} ${problemKey(problem)}`.replaceAll(' ', '-') };
  const title = oneLine(`${isSuccess ? 'Resolved' : 'Problem'} in cluster ${sender.cluster}: ${problem.text}`);
  const timeOf = timeFormatter(job.zone, sender.zones);
  const times = { startedMs: problem.sinceMs, finishedMs: isSuccess ? atMs : null };
  const facts = Object.entries({
    Reported: timeOf(times.startedMs),
    Resolved: timeOf(times.finishedMs),
    Advice: advice,
    Note: message.mayBeRepeated ? DUPLICATE_NOTE : '',
  }).filter(([, value]) => value !== '');
  const source = { ...message, ...times, job, run: '', node: '', output: advice, isSuccess, happening, title };
  const variables = { ...variablesOf(source, sender), Link: `${sender.publicUrl}/ui` };
  return { message: { ...message, job }, title, facts, output: '', variables };
}

const NO_RUN = { nominalMs: null, run: null, reason: '', failures: 0, lastSuccessMs: null, heldBack: 0 } as const;

const NO_JOB: JobNotification['job'] = {
  name: TEST_EVENT,
  displayName: '',
  owner: '',
  ownerEmail: '',
  labels: {},
  zone: 'UTC',
  nextMs: null,
  notify: null,
};

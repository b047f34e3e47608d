/** Computes the template variables for notifications and processors. */

import type { Variables } from '../jobs/options/templates.ts';
import { writeInstantIn } from '../jobs/schedule/time/instant.ts';
import { UTC, type Zones } from '../jobs/schedule/time/zone.ts';

export interface Sender {
  readonly nodeName: string;
  /** Has no trailing slash. */
  readonly publicUrl: string;
  readonly zones: Zones;
}

export interface RenderContext extends Sender {
  readonly cluster: string;
}

export interface VariableSource {
  readonly id: string;
  readonly job: { readonly name: string; readonly zone: string };
  readonly run: string;
  readonly node: string;
  readonly startedMs: number | null;
  readonly finishedMs: number | null;
  readonly isSuccess: boolean;
  readonly happening: string;
  readonly title: string;
  readonly reason: string;
  readonly output: string;
}

export function variablesOf(source: VariableSource, { nodeName, publicUrl, zones }: Sender): Variables {
  const { job, run, startedMs, finishedMs } = source;
  const zone = zones.table(job.zone) ?? UTC;
  const formatTime = (ms: number | null) => (ms === null ? '' : writeInstantIn(ms, zone));
  const dkronVariables = {
    JobName: job.name,
    Success: String(source.isSuccess),
    Output: source.output,
    NodeName: source.node,
    StartTime: formatTime(startedMs),
    FinishedAt: formatTime(finishedMs),
    ReportingNode: nodeName,
  };
  return {
    ...dkronVariables,
    Report: reportOf(dkronVariables),
    Happening: source.happening,
    Title: source.title,
    Reason: source.reason,
    Link: linkTo(publicUrl, job.name, run),
    Run: run,
    Id: source.id,
    IncidentKey: '',
    IncidentState: '',
    IncidentKind: '',
  };
}

/** Returns the web UI link to a run, or to the job if `run` is ''. */
export function linkTo(publicUrl: string, job: string, run: string): string {
  const runPath = run === '' ? '' : `/runs/${encodeURIComponent(run)}`;
  return `${publicUrl}/ui/jobs/${encodeURIComponent(job)}${runPath}`;
}

function reportOf(
  values: Pick<Variables, 'JobName' | 'ReportingNode' | 'StartTime' | 'FinishedAt' | 'Success' | 'NodeName' | 'Output'>,
): string {
  return [
    `Executed: ${values.JobName}`,
    `Reporting node: ${values.ReportingNode}`,
    `Start time: ${values.StartTime}`,
    `End time: ${values.FinishedAt}`,
    `Success: ${values.Success}`,
    `Node: ${values.NodeName}`,
    `Output: ${values.Output}`,
  ].join('\n');
}

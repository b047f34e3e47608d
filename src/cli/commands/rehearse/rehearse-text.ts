/** Formats the results of `carillon rehearse`, a simulation of the schedule, as text or JSON. */
import { pluralize } from '../../../base/text/pluralize.ts';
import { compare, type Difference, FINDING_KINDS, type Finding } from '../../rehearse/findings.ts';
import type { Rehearsed } from '../../rehearse/rehearsal.ts';
import { type StoppedJob, stoppedJobs } from '../../rehearse/stopped-jobs.ts';
import { duration, formatTime } from '../common/output.ts';

export interface Rehearsals {
  readonly fromMs: number;
  readonly untilMs: number;
  /** With the current configuration. */
  readonly before: Rehearsed;
  /** With the proposed change. */
  readonly after?: Rehearsed;
}

const TIMES_SHOWN_MAX = 3;

export function rehearsedText({ fromMs, untilMs, before, after }: Rehearsals): string {
  const runs =
    after === undefined
      ? pluralize(before.runs, 'run')
      : `${pluralize(before.runs, 'run')} now, ${after.runs} after the change`;
  const head = `${formatTime(fromMs)} to ${formatTime(untilMs)}: ${runs}`;
  if (after === undefined) {
    const found = before.findings.map((finding) => `${finding.job}: ${countText(finding)}${becauseOf(finding)}`);
    return `${[head, ...(found.length === 0 ? ['all in time'] : found)].join('\n')}\n`;
  }
  const all = compare(before.findings, after.findings);
  const lines = [
    ...stoppedJobs(before.jobs, after.jobs).map(stoppedText),
    ...all.flatMap((one) => (one.isSame ? [] : [`${one.job}: ${changeText(one)}${becauseOf(one)}`])),
  ];
  const same = FINDING_KINDS.flatMap((kind) => {
    const count = all.reduce((sum, one) => (one.isSame && one.kind === kind ? sum + one.after : sum), 0);
    return count === 0 ? [] : [countText({ kind, count })];
  });
  const rest = same.length === 0 ? [] : [`as now: ${same.join(', ')}`];
  return `${[head, ...(lines.length === 0 ? [NOTHING_WORSE] : lines), ...rest].join('\n')}\n`;
}

/** Deliberately does not say "no change": the number of runs may still differ. */
const NOTHING_WORSE = 'the change makes no run late, overlapping, skipped or missed';

function stoppedText({ job, why, runsBefore, runsAfter, isPermanent }: StoppedJob): string {
  const runs = `${pluralize(runsBefore, 'run')} now, ${runsAfter} after the change`;
  return isPermanent ? `${job}: stops running (${runs}): ${why}` : `${job}: ${why} (${runs})`;
}

function countText({ kind, count }: Pick<Finding, 'kind' | 'count'>): string {
  return `${count} ${WORDS[kind]}`;
}

function changeText({ kind, before, after, latestBeforeMs }: Difference): string {
  const by = before === 0 || latestBeforeMs === 0 ? '' : ` by ${duration(latestBeforeMs)} at most`;
  return `${after} ${WORDS[kind]} (now ${before}${by})`;
}

const WORDS: Readonly<Record<Finding['kind'], string>> = {
  missed: 'missed',
  skipped: 'skipped',
  late: 'late',
  overlapping: 'overlapping',
  'cut-off': 'cut off',
  'missed-deadline': 'past the deadline',
};

function becauseOf({ why, latestByMs, timesMs }: Pick<Finding, 'why' | 'latestByMs' | 'timesMs'>): string {
  const by = latestByMs === 0 ? '' : `, by ${duration(latestByMs)} at most`;
  const times = timesMs.slice(0, TIMES_SHOWN_MAX).map((atMs) => formatTime(atMs));
  return `${by}: ${why}\n  ${times.join(', ')}${timesMs.length > times.length ? ' …' : ''}`;
}

export function rehearsedJson({ fromMs, untilMs, before, after }: Rehearsals): string {
  const part = ({ runs, findings }: Rehearsed) => ({ runs, findings: findings.map(findingJson) });
  return `${JSON.stringify({
    from: new Date(fromMs).toISOString(),
    until: new Date(untilMs).toISOString(),
    now: part(before),
    ...(after === undefined
      ? {}
      : { after: part(after), stopped: stoppedJobs(before.jobs, after.jobs).map(stoppedJson) }),
  })}\n`;
}

function stoppedJson({ job, why, runsBefore, runsAfter, isPermanent }: StoppedJob) {
  return { job, why, runs_now: runsBefore, runs_after: runsAfter, permanent: isPermanent };
}

function findingJson({ job, kind, why, count, timesMs, latestByMs }: Finding) {
  const times = timesMs.map((atMs) => new Date(atMs).toISOString());
  return { job, kind, why, count, ...(latestByMs === 0 ? {} : { late_by_ms: latestByMs }), times };
}

/** Renders a notification from its row. `apply` must not do this, since rows must not depend on the build. */

import { partsOfRun } from '../../jobs/ids.ts';
import { hasPauseEnded, type Pause } from '../../jobs/pause.ts';
import { describeEnding } from '../../jobs/runs/describe-outcome.ts';
import {
  describeLostAgent,
  describeMiss,
  describeNodeShortage,
  describeWait,
  type WaitContext,
} from '../../jobs/runs/describe-wait.ts';
import { describeLostRetry } from '../../jobs/runs/retry.ts';
import { withRunOptions } from '../../jobs/runs/run-options.ts';
import { redirectSuffix } from '../../jobs/stored-wording.ts';
import { roundDuration, shortDuration } from '../../jobs/values/field-types.ts';
import type { IncidentReport } from '../../messages/incidents/report.ts';
import { type JobNotification, runDurationMs } from '../../messages/notification.ts';
import type { DeliveryRequest } from '../../messages/notifier-actor.ts';
import { clusterNotification, incidentNotification } from '../../messages/render.ts';
import { jobOfRun, jobRow } from '../state/core/apply-context.ts';
import type { State } from '../state/core/state.ts';
import { lostAgentOfRun } from '../state/failures/lost-agent.ts';
import {
  type MessageRow,
  type NotifiedEvent,
  type RunSummary,
  withoutOutput,
} from '../state/model/notification-rows.ts';
import { keys } from '../state/model/row-keys.ts';
import { findRun, stateOfRun } from '../state/model/run-lookup.ts';
import type { Roster } from './cache/roster.ts';
import type { Leader } from './leader.ts';

export function notificationFromRow(
  state: State,
  { about: stored, undelivered }: MessageRow,
  { cache }: Pick<Leader, 'cache'>,
): DeliveryRequest {
  const subject = stored.type === 'news' ? stored.run?.id : stored.type === 'output' ? stored.run : undefined;
  const about = subject !== undefined && findRun(state, subject)?.isDeleted ? withoutOutput(stored) : stored;
  const mayBeRepeated = undelivered?.some(({ mayHaveIt }) => mayHaveIt) ?? false;
  const receivers = undelivered?.map(({ receiver }) => receiver) ?? [''];
  const only = receivers.includes('') ? null : receivers;
  if (about.type === 'cluster') return { type: 'send', message: clusterNotification(about, mayBeRepeated), only };
  if (about.type === 'incident')
    return { type: 'send', message: incidentNotification(withDescriptions(state, about.report), mayBeRepeated), only };
  const uid = about.type === 'news' ? about.uid : partsOfRun(about.run)[0];
  const { nextMs = null, paused = null, lastSuccessMs = null } = state.get(keys.status(uid)) ?? {};
  const job: JobNotification['job'] = { ...about.job, nextMs };
  if (about.type === 'output') {
    const { type: _type, ...output } = about;
    return { type: 'process', output: { ...output, job, mayBeRepeated }, only };
  }
  const { happening, endOf, atMs, nominalMs, run, failures, heldBack, summed, isForPrograms, approvalIn } = about;
  const isPaused = paused !== null && !hasPauseEnded(paused, state.meta.loggedMs);
  const idParts = [happening, summed, run?.id ?? `${uid}-${nominalMs ?? atMs}`, approvalIn, about.sequence];
  const message: JobNotification = {
    id: idParts.filter((part) => part !== undefined).join('-'),
    happening,
    atMs,
    mayBeRepeated,
    job: { ...job, ...descriptionOf(state, uid) },
    nominalMs,
    run: run && { ...run, state: stateOfRun(state, run.id) ?? run.state },
    reason: `${reasonOf(state, about, cache.roster)}${happening === 'failed' && isPaused ? describePause(paused) : ''}`,
    failures,
    lastSuccessMs,
    heldBack,
    ...(about.kind && { id: `${happening}-${about.kind}-${uid}-${atMs}`, kind: about.kind }),
    ...(about.isOutdated && { isOutdated: true }),
    ...(endOf === undefined ? {} : { endOf }),
    ...(about.onlyTo && { onlyTo: about.onlyTo }),
    ...(about.impliedBy && { impliedBy: about.impliedBy }),
    ...(approvalIn === undefined ? {} : { approvalIn }),
    ...(summed === undefined ? {} : { summed }),
    ...(isForPrograms === true ? { isForPrograms } : {}),
  };
  return { type: 'send', message, only };
}

function withDescriptions(state: State, report: IncidentReport): IncidentReport {
  const changes = report.changes.map((change) => {
    const [name] = change.names;
    const uid = change.jobs === 1 && name !== undefined ? state.get(keys.name(name))?.uid : undefined;
    return uid === undefined ? change : { ...change, ...descriptionOf(state, uid) };
  });
  return { ...report, changes };
}

function descriptionOf(state: State, uid: string): { readonly description?: string } {
  const description = jobRow(state, uid)?.job.description;
  return description ? { description } : {};
}

/** A paused job sends nothing more until it is resumed, so the notification must say so. */
function describePause({ reason }: Pause): string {
  return `. The job is paused${reason === '' ? '' : `: ${reason}`}`;
}

function reasonOf(state: State, event: NotifiedEvent, roster: Roster): string {
  const { happening, endOf, run, reason, count = 1, limitMs = 0, heldBack, summed = happening } = event;
  if (event.approvalIn !== undefined) return describeApproval(event);
  switch (happening) {
    case 'failed':
      return run === null ? '' : describeFailure(state, event.uid, run);
    case 'missed':
      return `${count > 1 ? `${count} scheduled times: ` : ''}${describeMissed(state, event, roster)}`;
    case 'waiting':
      return `it has waited for ${shortDuration(limitMs)} ${describeWait(event.reason, currentWaitContext(state, event, roster))}`;
    case 'recovered':
      return endOf === undefined ? '' : `it took long, and ended after ${roundDuration(runDurationMs(run) ?? 0)}`;
    case 'slow':
      return `it has been running for more than ${shortDuration(limitMs)}`;
    case 'not-started':
      return `no run had started ${shortDuration(limitMs)} after its scheduled time${describeNodeShortage(recordedWaitContext(event, roster))}`;
    case 'not-succeeded':
      return `no run had succeeded ${shortDuration(limitMs)} after its scheduled time${describeNodeShortage(recordedWaitContext(event, roster))}`;
    case 'attention':
    case 'problem':
    case 'resolved':
      return reason;
    case 'summary':
      return `${summed === 'attention' || summed === 'problem' ? 'needed attention' : summed.replace('-', ' ')} ${heldBack} more times in this hour`;
    default:
      return '';
  }
}

function describeMissed(state: State, event: NotifiedEvent, roster: Roster): string {
  const lostNode = event.run === null ? undefined : lostAgentOfRun(state, findRun(state, event.run.id));
  return lostNode === undefined
    ? describeMiss(event.reason, recordedWaitContext(event, roster))
    : describeLostAgent(lostNode);
}

function describeApproval({ happening, approvalIn, job, limitMs = 0 }: NotifiedEvent): string {
  return happening === 'missed'
    ? `it was not approved in time (to ask again: carillon workflow retry ${approvalIn})`
    : `it needs an approval within ${shortDuration(limitMs)} (carillon workflow approve ${approvalIn} ${job.name})`;
}

function describeFailure(state: State, uid: string, run: RunSummary): string {
  const job = jobRow(state, uid)?.job;
  const own = job && withRunOptions(job, findRun(state, run.id)?.options);
  const why = own === undefined ? '' : describeLostRetry(own, { outcome: run.outcome, attempt: run.attempts });
  return `${describeEnding({ ...run, exit_code: run.exitCode, reason_code: run.reasonCode })}${redirectSuffix(run.reason)}${why}`;
}

/** Describes the nodes as they are now, since the run is still waiting. */
function currentWaitContext(state: State, { reason, run }: NotifiedEvent, roster: Roster): WaitContext {
  const job = run === null || reason !== '' ? undefined : jobOfRun(state, run.id);
  return { lack: job && roster.lackToRecord(state, job), tags: job?.tags ?? null, nodes: roster.tagsPresent };
}

function recordedWaitContext({ lack, tags = null }: NotifiedEvent, roster: Roster): WaitContext {
  return { lack, tags, nodes: lack?.matching === 0 ? roster.tagsPresent : null };
}

/** Heartbeat monitors (dead man's switches), which alert on a missing ping even if the whole cluster is down. */

import { messageOf } from '../../base/errors.ts';
import { sha256Hex } from '../../base/hash.ts';
import { MINUTE_MS } from '../../base/time-units.ts';
import type { Happening } from '../../jobs/happening.ts';
import { urlTemplate } from '../../jobs/options/templates.ts';
import { PermanentFailure } from '../delivery-attempt.ts';
import type { JobNotification } from '../notification.ts';
import { renderPlainText, TEST_EVENT } from '../render.ts';
import { IgnoredPingError, RATE_LIMITED } from '../system-webhook.ts';
import { checkUrl } from './healthchecks-url.ts';
import { receiverKind, type Tools } from './receiver.ts';

const PING_EVENTS: readonly Happening[] = ['started', 'succeeded', 'failed', 'missed'];

const STATES: Readonly<Partial<Record<Happening, 'run' | 'complete' | 'fail'>>> = {
  started: 'run',
  succeeded: 'complete',
  recovered: 'complete',
  failed: 'fail',
  missed: 'fail',
  waiting: 'fail',
  'not-started': 'fail',
  'not-succeeded': 'fail',
};

/** Waiting for an approval is not a failure. */
function stateOf({ happening, approvalIn, report }: JobNotification): (typeof STATES)[Happening] {
  if (report !== undefined) return report.changes[0]?.change === 'resolved' ? 'complete' : 'fail';
  return happening === 'waiting' && approvalIn !== undefined ? undefined : STATES[happening];
}

const PATHS = { run: '/start', complete: '', fail: '/fail' } as const;

/** Shorter than the minute after which a delivery is retried. */
const LATE_MS = 30_000;

/** A late start ping may arrive after the end ping, and the service would take it for a new run that never ends. */
function isLateStart({ happening, atMs, run }: JobNotification, { now }: Pick<Tools, 'now'>): boolean {
  return happening === 'started' && (run?.state !== 'running' || now() - atMs > LATE_MS);
}

const CREATED = 201;
/** A ping cannot set the period. */
const DEFAULT_PERIOD_WARNING =
  'Healthchecks has created a check that expects a ping every day: set its period or schedule in Healthchecks';

export const HEALTHCHECKS = receiverKind({
  does: 'pings Healthchecks, or a compatible service, when a run starts, succeeds or fails',
  readers: 'programs',
  happenings: PING_EVENTS,
  options: { url: urlTemplate({ meaning: 'the URL to ping, such as `https://hc-ping.com/KEY/{{.JobName}}`' }) },
  async send({ url }, rendered, tools, signal) {
    if (rendered.message.isOutdated || isLateStart(rendered.message, tools)) return;
    const address = checkUrl(url, rendered.variables);
    // A check that all incidents share stays down until the last one has ended.
    const isShared = url({ ...rendered.variables, JobName: '', IncidentKey: '' }).href === url(rendered.variables).href;
    const state = isShared && rendered.message.report?.open ? 'fail' : stateOf(rendered.message);
    address.pathname += state === undefined ? '/log' : PATHS[state];
    const { run } = rendered.message;
    // Without a run ID, one run's end could be attributed to a concurrent run that hangs.
    if (run !== null) address.searchParams.set('rid', uuidOf(`${tools.cluster} ${run.id}`));
    const ping = { method: 'POST', url: address, headers: [], body: renderPlainText(rendered) };
    const status = await tools.post(ping, signal).catch((error: unknown) => {
      throw isExcess(rendered.message, error, tools) ? new PermanentFailure(messageOf(error)) : error;
    });
    if (status === CREATED && address.searchParams.get('create') === '1')
      tools.log.warn(DEFAULT_PERIOD_WARNING, { check: rendered.variables.JobName });
  },
});

/**
 * The rate limit is per minute. A success that is still limited after that belongs to a job that keeps exceeding it:
 * retries would pile up, delay the job's failures, and keep its check up after it has stopped.
 */
function isExcess({ happening, atMs }: JobNotification, error: unknown, { now }: Pick<Tools, 'now'>): boolean {
  const isLimited = error instanceof IgnoredPingError && error.body === RATE_LIMITED;
  return isLimited && happening === 'succeeded' && now() - atMs > MINUTE_MS;
}

/** Derives a stable UUID from the text. */
function uuidOf(text: string): string {
  // UUID version 8 (RFC 9562) allows custom content.
  return sha256Hex(text).replace(/^(.{8})(.{4}).(.{3}).(.{3})(.{12}).*$/, '$1-$2-8$3-a$4-$5');
}

export const CRONITOR = receiverKind({
  does: 'pings Cronitor when a run starts, succeeds or fails, as Dkron does',
  readers: 'programs',
  happenings: PING_EVENTS,
  options: { url: urlTemplate({ meaning: 'the base URL, without the job name' }) },
  async send({ url }, rendered, tools, signal) {
    const { variables, message } = rendered;
    const state = stateOf(message);
    if (variables.Happening === TEST_EVENT) throw new Error('skipped: a test ping would count as a run');
    if (state === undefined || message.isOutdated || isLateStart(message, tools)) return;
    const address = url(variables);
    address.pathname = `${address.pathname.replace(/\/$/, '')}/${encodeURIComponent(variables.JobName)}`;
    const query = { state, host: variables.NodeName, message: rendered.title, series: variables.Run };
    for (const [name, value] of Object.entries(query)) address.searchParams.set(name, value);
    await tools.post({ method: 'GET', url: address, headers: [], body: '' }, signal);
  },
});

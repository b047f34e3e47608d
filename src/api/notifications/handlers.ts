import { CodedError } from '../../base/errors.ts';
import { withNearestName } from '../../base/text/nearest-name.ts';
import { findEmailAddresses } from '../../jobs/fields/notify.ts';
import type { Job } from '../../jobs/job.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { OWNER } from '../../messages/subscriptions.ts';
import { shorten } from '../json.ts';
import { OPERATIONS } from '../operation-table.ts';
import { readAfterWrite } from '../partial-write.ts';
import { unknownJob } from '../problem.ts';
import { readFields } from '../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, warningHeader } from '../request.ts';
import { expectResult, submit } from '../submit.ts';
import { writeInstantOrNull } from '../view-json.ts';
import type { NotificationView } from './list-notifications.ts';
import { listReceivers, RECEIVER_HANDLERS } from './receiver-handlers.ts';
import type { Messages, Tested, WaitingMessage } from './schemas.ts';

const LIMIT = 100;

export const NOTIFICATION_HANDLERS = {
  'message-list': listUndelivered,
  'message-test': sendTestNotification,
  'message-dismiss': dismissUndelivered,
  ...RECEIVER_HANDLERS,
};

async function listUndelivered(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { backend } = context;
  const { limit = LIMIT } = readFields(OPERATIONS['message-list'].query, request.query);
  const [givenUp, waiting, receivers] = await Promise.all([
    backend.notifications.list({ isGivenUp: true, limit }),
    backend.notifications.list({ isGivenUp: false, limit }),
    listReceivers(context),
  ]);
  const items = [...givenUp.items, ...waiting.items].map(writeNotification);
  const body: Messages = {
    given_up: givenUp.total,
    waiting: waiting.total,
    items,
    ...(receivers.length > 0 && { receivers }),
  };
  return { status: 200, headers: {}, body };
}

async function sendTestNotification(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { job: name, receiver } = readFields(OPERATIONS['message-test'].query, request.query);
  const found = name === undefined ? null : await context.backend.jobs.get(name);
  if (found === undefined) throw unknownJob(name ?? '');
  // The receiver may just have been saved through another server. A test also works without a leader.
  if (receiver !== undefined)
    await context.backend.catchUp().catch((error: unknown) => {
      if (!context.messages.receivers().includes(receiver)) throw error;
    });
  await context.messages.load().catch(() => {});
  const body: readonly Tested[] = await context.messages.test(found?.job ?? null, receiver);
  if (receiver !== undefined && body.length === 0)
    throw new CodedError(
      'not-found',
      `${found === null ? 'there is' : 'the job has'} no receiver '${shorten(receiver, 80)}'`,
    );
  return { status: 200, headers: warningHeader(found ? ownerWarnings(found.job.job, context.messages) : []), body };
}

async function dismissUndelivered(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const intent = {
    type: 'set-record',
    kind: 'dismissal',
    name: 'notifications',
    value: { isDismissed: true },
  } as const;
  expectResult(await submit(context, request, intent), 'record');
  const dismissedMs = await readAfterWrite(context.backend.notifications.dismissedMs());
  return { status: 200, headers: {}, body: { dismissed_at: writeInstant(dismissedMs) } };
}

export function channelWarnings(
  { notify }: Job,
  { receivers, hasMail }: Pick<ApiContext['messages'], 'receivers' | 'hasMail'>,
): readonly string[] {
  if (notify === null) return [];
  const names = notify.to ?? [OWNER];
  const known = [...receivers(), OWNER];
  const unknown = names.filter((name) => !name.includes('@') && !known.includes(name));
  const shown = unknown.slice(0, SHOWN_MAX).map((name) => withNearestName(shorten(name, 60), known));
  const isMailMissing = !hasMail() && names.some((name) => name === OWNER || name.includes('@'));
  return [
    ...(shown.length > 0 ? [`notify refers to channels that this server does not know: ${shown.join(', ')}`] : []),
    ...(isMailMissing ? ['notify sends email, but this server has no --mail-host'] : []),
  ];
}

const SHOWN_MAX = 10;

/** With `notify`, the owner is either not a recipient, or covered by `channelWarnings`. */
export function ownerWarnings(
  { ownerEmail, notify }: Job,
  { hasMail }: Pick<ApiContext['messages'], 'hasMail'>,
): readonly string[] {
  if (notify !== null || findEmailAddresses(ownerEmail).length === 0 || hasMail()) return [];
  return [
    'owner_email gets no emails: give the servers a --mail-host, or use that of an email receiver with carillon notification update NAME --mail-owners',
  ];
}

function writeNotification(view: NotificationView): WaitingMessage {
  const { what, problem, job, run, sinceMs, triedMs, tries, nextMs, undelivered } = view;
  return {
    what: what === 'problem' || what === 'incident' ? 'attention' : what === 'resolved' ? 'recovered' : what,
    ...(problem !== undefined && { problem }),
    job,
    run,
    since: writeInstant(sinceMs),
    tried_at: writeInstantOrNull(triedMs),
    tries,
    next_try_at: writeInstantOrNull(nextMs),
    undelivered,
  };
}

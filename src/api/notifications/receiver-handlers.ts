/** Handlers for stored receivers. As with secrets, the receiving server encrypts the options, and no response has them. */

import { CodedError, noSuch } from '../../base/errors.ts';
import { pluralize } from '../../base/text/pluralize.ts';
import { formatCaller } from '../../jobs/caller.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { switchedToIncidents, widened } from '../../messages/coverage.ts';
import {
  prefersReports,
  type ReceiverOptions,
  type ReceiverRoute,
  sealedName,
  UNKNOWN_KEY,
} from '../../messages/stored-receivers.ts';
import { OWNER } from '../../messages/subscriptions.ts';
import type { RecordRow } from '../../scheduler/state/model/record-rows.ts';
import { readAfterWrite } from '../partial-write.ts';
import { invalid } from '../problem.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, warningHeader, withWarnings } from '../request.ts';
import { keyOf } from '../secrets/handlers.ts';
import { expectResult, submit } from '../submit.ts';
import { type ReceiverDefinition, readReceiver } from './read-receiver.ts';
import type { ListedReceiver, Receiver } from './schemas.ts';
import { COUNTED_MAX, undismissed } from './undelivered.ts';

export const RECEIVER_HANDLERS = {
  'receiver-set': setReceiver,
  'receiver-update': updateReceiver,
  'receiver-delete': deleteReceiver,
};

const SHOWN_JOBS_MAX = 5;
const CLOSING_EVENTS: ReadonlySet<string> = new Set(['recovered', 'resolved', 'cluster-recovered']);
const NAME_CLASH = "this server's notification settings have a receiver of that name, which takes precedence";

async function setReceiver(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { route } = readReceiver(request.body);
  const isForPeople = route.type !== 'webhook';
  if (isForPeople) await context.backend.catchUp();
  const rows = await context.backend.notifications.receivers();
  // A script that stores its receivers at every deployment must not switch them to incidents.
  const existing = rows.find(({ name, value }) => name === request.name && value.type !== 'webhook')?.value;
  const getsReports = isForPeople && (existing === undefined || prefersReports(existing));
  const definition = readReceiver(request.body, undefined, getsReports);
  const response = await storeReceiver(context, request, definition);
  return withWarnings(response, relayWarnings(context, rows, request.name));
}

async function updateReceiver(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { name } = request;
  if (context.messages.isInSettings(name))
    throw new CodedError('conflict', `receiver '${name}' is in the servers' notification settings: change it there`);
  await context.backend.catchUp();
  const route = (await context.backend.notifications.receivers()).find((row) => row.name === name)?.value;
  if (route === undefined) throw new CodedError('not-found', noSuch('receiver', name));
  const text = context.secrets?.box.open(sealedName(name), route.sealed);
  if (text === undefined) throw new CodedError('conflict', `receiver '${name}': ${UNKNOWN_KEY}`);
  return storeReceiver(
    context,
    request,
    readReceiver(request.body, { route, options: JSON.parse(text) as ReceiverOptions }, prefersReports(route)),
  );
}

async function storeReceiver(
  context: ApiContext,
  request: ApiRequest,
  { route, options }: ReceiverDefinition,
): Promise<ApiResponse> {
  const { name } = request;
  const { messages } = context;
  if (name === OWNER) throw new CodedError('invalid', `'${OWNER}' stands for a job's owner_email: choose another name`);
  if (messages.isInSettings(name)) throw new CodedError('conflict', `${NAME_CLASH}: choose another name`);
  if (route.type === 'email' && options['mail_host'] === undefined && !messages.hasMailSettings()) {
    const message = 'is missing, and the servers have no default';
    throw invalid('the receiver', [{ field: 'mail_host', value: undefined, allowed: 'an SMTP server', message }]);
  }
  if (route.mailsOwners) await checkMailOwners(context, name);
  const { box, warnings: keyWarnings } = keyOf(context);
  const warnings = [...keyWarnings, ...(await switchWarnings(context, name, route))];
  const value = { ...route, sealed: box.seal(sealedName(name), JSON.stringify(options)) };
  const body = box.fingerprint(JSON.stringify([route, options]));
  expectResult(
    await submit(context, request, { type: 'set-record', kind: 'receiver', name, value }, { body }),
    'record',
  );
  await readAfterWrite(messages.load());
  return { status: 200, headers: warningHeader(warnings), body: writeReceiver(context, name, route) };
}

async function checkMailOwners(context: ApiContext, name: string): Promise<void> {
  if (context.messages.hasMailSettings())
    throw new CodedError('conflict', "the servers' mail-host already emails job owners: turn mail_owners off");
  const other = (await context.backend.notifications.receivers()).find(
    (row) => row.value.mailsOwners && row.name !== name,
  );
  if (other === undefined) return;
  const remedy = `run carillon notification update ${other.name} --no-mail-owners first`;
  throw new CodedError('conflict', `receiver '${other.name}' already emails job owners: ${remedy}`);
}

/** A pager closes an alert only on the event that belongs to the one that opened it. */
async function switchWarnings(
  { backend }: ApiContext,
  name: string,
  { type, on }: ReceiverRoute,
): Promise<readonly string[]> {
  if (type !== 'webhook' || !on.includes('incident')) return [];
  const before = (await backend.notifications.receivers()).find((row) => row.name === name)?.value.on ?? [];
  const dropped = before.filter((event) => CLOSING_EVENTS.has(event) && !on.includes(event));
  if (dropped.length === 0) return [];
  return [
    `receiver '${name}' no longer gets ${dropped.join(', ')}, so close its open alerts yourself; problems that continue are reported again as incidents`,
  ];
}

function writeReceiver({ messages }: ApiContext, name: string, route: ReceiverRoute): Receiver {
  const { type, target, on, labels, mailsOwners, isHeartbeat } = route;
  const switched = type === 'webhook' ? undefined : switchedToIncidents(on);
  const problems = on.length === 0 ? [] : messages.unreported(labels);
  return {
    ...{ name, type, target, on, labels },
    ...(mailsOwners && { mail_owners: true }),
    ...(isHeartbeat && { heartbeat: true }),
    ...(switched !== undefined && { incident_on: switched }),
    ...(problems.length > 0 && { unreported: { problems, on: widened(on) } }),
  };
}

async function deleteReceiver(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { name } = request;
  const rows = await context.backend.notifications.receivers();
  const result = await submit(context, request, { type: 'set-record', kind: 'receiver', name, value: null });
  if (result.type === 'refused' && result.code === 'not-found' && context.messages.isInSettings(name))
    throw new CodedError('conflict', `receiver '${name}' is in the servers' notification settings: remove it there`);
  expectResult(result, 'record');
  await readAfterWrite(context.messages.load());
  const warnings = context.messages.isInSettings(name)
    ? []
    : await readAfterWrite(Promise.all([referenceWarnings(context, name), pendingWarnings(context, name)]));
  const ofOwners = relayWarnings(context, rows, name);
  return { status: 200, headers: warningHeader([...warnings.flat(), ...ofOwners]), body: { name } };
}

/** Call after a receiver was replaced or deleted, with the receivers from before. */
function relayWarnings(
  { messages }: ApiContext,
  before: readonly RecordRow<'receiver'>[],
  name: string,
): readonly string[] {
  const wasRelay = before.some((row) => row.name === name && row.value.mailsOwners);
  return wasRelay && !messages.hasMail()
    ? ['job owners no longer get emails, which this receiver sent with mail_owners']
    : [];
}

async function referenceWarnings({ backend }: ApiContext, receiver: string): Promise<readonly string[]> {
  const all = { metadata: {}, text: '', status: null, disabled: null, sort: 'name', isDescending: false } as const;
  const { items, total } = await backend.jobs.list({ ...all, receiver, start: 0, end: SHOWN_JOBS_MAX });
  if (total === 0) return [];
  const names = `${items.map(({ job }) => job.name).join(', ')}${total > items.length ? ', and more' : ''}`;
  return [
    `${receiver} is still in notify.to of ${pluralize(total, 'job')} (${names}): change that field, or add the receiver again`,
  ];
}

/** The notifications stay queued, since the receiver may be added again. */
async function pendingWarnings({ backend }: ApiContext, name: string): Promise<readonly string[]> {
  const { length } = await undismissed(backend, { isGivenUp: false, limit: COUNTED_MAX }, name);
  if (length === 0) return [];
  const pending = `${length === COUNTED_MAX ? 'at least ' : ''}${pluralize(length, 'pending notification')}`;
  return [`${pending} for ${name} will need attention: add the receiver again, or run carillon notification dismiss`];
}

export async function listReceivers(context: ApiContext): Promise<readonly ListedReceiver[]> {
  const rows = await context.backend.notifications.receivers();
  if (rows.length > 0) await context.messages.load(context.backend.tokens.recordsIndex());
  return rows.map((row) => {
    const problem = problemOf(context, row);
    return {
      ...writeReceiver(context, row.name, row.value),
      modified_at: writeInstant(row.modifiedMs),
      ...(row.by !== undefined && { by: formatCaller(row.by) }),
      ...(problem !== undefined && { problem }),
    };
  });
}

function problemOf({ messages, secrets }: ApiContext, { name, value }: RecordRow<'receiver'>): string | undefined {
  if (messages.isInSettings(name)) return `${NAME_CLASH}: delete one of them`;
  if (secrets?.box.open(sealedName(name), value.sealed) === undefined) return UNKNOWN_KEY;
  return secrets.box.isCurrent(value.sealed)
    ? undefined
    : 'it is encrypted with an earlier cluster key: run carillon secret rekey';
}

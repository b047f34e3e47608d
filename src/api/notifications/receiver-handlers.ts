/** Handlers for stored receivers. As with secrets, the receiving server encrypts the options, and no response has them. */
import { CodedError } from '../../base/errors.ts';
import { pluralize } from '../../base/text/pluralize.ts';
import { formatCaller } from '../../jobs/caller.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { sealedName, UNKNOWN_KEY } from '../../messages/stored-receivers.ts';
import { OWNER } from '../../messages/subscriptions.ts';
import type { RecordRow } from '../../scheduler/state/model/record-rows.ts';
import { readAfterWrite } from '../partial-write.ts';
import { invalid } from '../problem.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, warningHeader } from '../request.ts';
import { keyOf } from '../secrets/handlers.ts';
import { expectResult, submit } from '../submit.ts';
import { readReceiver } from './read-receiver.ts';
import type { ListedReceiver } from './schemas.ts';
import { COUNTED_MAX, undismissed } from './undelivered.ts';

export const RECEIVER_HANDLERS = { 'receiver-set': setReceiver, 'receiver-delete': deleteReceiver };

const SHOWN_JOBS_MAX = 5;
const NAME_CLASH = "this server's notification settings have a receiver of that name, which takes precedence";

async function setReceiver(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { name } = request;
  const { messages } = context;
  const { route, options } = readReceiver(request.body);
  if (name === OWNER) throw new CodedError('invalid', `'${OWNER}' stands for a job's owner_email: choose another name`);
  if (messages.isInSettings(name)) throw new CodedError('conflict', `${NAME_CLASH}: choose another name`);
  if (route.type === 'email' && options['mail_host'] === undefined && !messages.hasMail()) {
    const message = 'is missing, and the servers have no default';
    throw invalid('the receiver', [{ field: 'mail_host', value: undefined, allowed: 'an SMTP server', message }]);
  }
  const { box, warnings } = keyOf(context);
  const value = { ...route, sealed: box.seal(sealedName(name), JSON.stringify(options)) };
  const body = box.fingerprint(JSON.stringify([route, options]));
  expectResult(
    await submit(context, request, { type: 'set-record', kind: 'receiver', name, value }, { body }),
    'record',
  );
  await readAfterWrite(messages.load());
  return { status: 200, headers: warningHeader(warnings), body: { name, ...route } };
}

async function deleteReceiver(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { name } = request;
  const result = await submit(context, request, { type: 'set-record', kind: 'receiver', name, value: null });
  if (result.type === 'refused' && result.code === 'not-found' && context.messages.isInSettings(name))
    throw new CodedError('conflict', `receiver '${name}' is in the servers' notification settings: remove it there`);
  expectResult(result, 'record');
  await readAfterWrite(context.messages.load());
  const warnings = context.messages.isInSettings(name)
    ? []
    : await readAfterWrite(Promise.all([referenceWarnings(context, name), pendingWarnings(context, name)]));
  return { status: 200, headers: warningHeader(warnings.flat()), body: { name } };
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
  return rows.map((row) => {
    const { sealed: _sealed, ...route } = row.value;
    const problem = problemOf(context, row);
    return {
      name: row.name,
      ...route,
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

/**
 * Authorizes requests on both transports before the handler runs. A token has a role and, optionally, a scope: the
 * jobs, nodes and secrets to which it is restricted.
 *
 *   token ─► operation's role ─► roles of its fields ─► context restricted to the token's scope ─► handler
 */

import type { Timer } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import { isAtLeast, type Role } from '../../jobs/role.ts';
import type { DesiredJob } from '../../scheduler/state/model/intent.ts';
import { isJsonObject, parseJson } from '../json.ts';
import { OPERATIONS } from '../operation-table.ts';
import { readFields } from '../query.ts';
import { plain } from '../query-parsers.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  type ApiTransport,
  authPolicyOf,
  type Operation,
  type StreamEvent,
} from '../request.ts';
import { authenticateCaller, hasExpired, invalidatedTokenError, unauthorizedError, withToken } from './authenticate.ts';
import type { CallerPermissions, Credential } from './credentials.ts';
import { admitJobs, admitOverrides } from './exposed-nodes.ts';
import { describeScope } from './scope.ts';
import { scopedBackend } from './scoped-backend.ts';
import { authorizeIntent, authorizeRun } from './scoped-writes.ts';

export interface Authorized {
  readonly context: ApiContext;
  readonly call: ApiRequest;
}

/** Returns the request with the caller's permissions, and a scoped context. Throws `unauthorized` or `forbidden`. */
export async function authorizeRequest(
  context: ApiContext,
  transport: ApiTransport,
  operation: Operation,
  given: ApiRequest,
): Promise<Authorized> {
  if (operation.isOpen === true) return { context, call: { ...given, rights: { role: operation.role } } };
  const rights = given.rights ?? (await permissionsOf(context, transport, given));
  const by = withToken(given.by ?? { door: transport }, rights);
  const request = given.by === undefined ? { ...given, rights } : { ...given, by, rights };
  const noted = (refusal: CodedError): CodedError => {
    const about = request.name === '' ? request.id : request.name;
    if (rights.hasToken === true) context.refused({ by, operation: operation.name, about });
    return refusal;
  };
  const denial = roleError(rights, operation, request);
  if (denial !== null) throw noted(denial);
  const { token } = rights;
  const hidesChannels = operation.name === 'check' && !isAtLeast(rights.role, OPERATIONS['message-test'].role);
  const guarded = rights.role === 'operator' ? withExposureCheck(context, noted) : context;
  const visible: ApiContext = hidesChannels
    ? { ...guarded, messages: { ...context.messages, hidesChannels } }
    : guarded;
  if (token === undefined) return { context: visible, call: request };
  const watched: ApiContext = { ...visible, unlessRevoked: (waiting) => unlessRevoked(context, token, waiting) };
  const { limits } = token.value;
  if (limits === undefined) return { context: watched, call: request };
  const forbid = (what: string, why = `it is for ${describeScope(limits)}`): CodedError =>
    noted(forbidden(rights, `'${operation.name}': ${callerOf(rights)} may not access ${what}: ${why}`));
  const { messages } = context;
  const backend = scopedBackend(context.backend, limits, forbid);
  const judging = { backend, limits, refuse: forbid };
  // A caller who cannot put jobs may still preview changes that others would make.
  const isPutting = isAtLeast(rights.role, OPERATIONS.put.role);
  const mayPut = async (wanted: DesiredJob): Promise<void> => {
    await authorizeIntent(judging, { type: 'put-job', ...wanted });
    await guarded.mayPut?.(wanted);
  };
  return {
    call: request,
    context: {
      ...watched,
      clusterProblems: () => [],
      hidesBackupLocation: true,
      backend,
      ...(isPutting ? { mayPut } : {}),
      mayRun: (job, overrides) => authorizeRun(judging, job, overrides),
      messages: {
        ...messages,
        hidesChannels: true,
        test(job, only) {
          if (job === null) throw forbid('the notification channels of all jobs');
          return messages.test(job, only);
        },
      },
    },
  };
}

/** Lower roles cannot choose what runs. Where HTTP needs no token, every caller can be an admin anyway. */
function withExposureCheck(context: ApiContext, noted: (refusal: CodedError) => CodedError): ApiContext {
  const { exposedNodes, apiToken } = context.access;
  if (exposedNodes === undefined || apiToken === null) return context;
  const refuse = (why: string): CodedError => noted(new CodedError('forbidden', why));
  const check = { context, exposedNodes, refuse };
  return {
    ...context,
    mayPut: (wanted) => admitJobs(check, [wanted]),
    admitJobs: (jobs) => admitJobs(check, jobs),
    admitOverrides: (job, overrides) => admitOverrides(check, job, overrides),
  };
}

export async function permissionsOf(
  { access, clock }: ApiContext,
  transport: ApiTransport,
  { authorization }: Pick<ApiRequest, 'authorization'>,
): Promise<CallerPermissions> {
  const found = await authenticateCaller(authPolicyOf(access, transport), authorization, clock.now());
  if ('role' in found) return found;
  throw unauthorizedError(found);
}

/** Reports the highest role that any part of the request needs, so that a retry with that role succeeds. */
function roleError(rights: CallerPermissions, operation: Operation, { query, body }: ApiRequest): CodedError | null {
  const { name, role, fields = {}, roleWithout = {} } = operation;
  const needs = [{ what: `'${name}'`, least: role }];
  for (const [field, least] of Object.entries(roleWithout))
    if (readFields({ [field]: plain }, query)[field] === undefined)
      needs.push({ what: `'${name}' without ${field}`, least });
  const above = Object.entries(fields).filter(([, field]) => !isAtLeast(rights.role, field.role ?? role));
  const given = above.length === 0 || !isJsonObject(body) ? {} : (Object(parseJson(body)) as Record<string, unknown>);
  for (const [field, { role: least = role }] of above)
    if ((given[field] ?? null) !== null) needs.push({ what: `'${name}' with ${field}`, least });
  const { what, least } = needs.reduce((most, one) => (isAtLeast(most.least, one.least) ? most : one));
  return isAtLeast(rights.role, least) ? null : insufficientRole(rights, what, least);
}

/** `what` names the action, such as `'put'`. */
export function insufficientRole(rights: CallerPermissions, what: string, role: Role, hint = ''): CodedError {
  const limits = rights.token?.value.limits;
  const only = limits === undefined ? '' : `, for ${describeScope(limits)}`;
  const why = `${what} needs the role ${role}, and ${callerOf(rights)} has the role ${rights.role}${only}${hint}`;
  return forbidden(rights, why, ` <name> --role ${role}`);
}

function forbidden({ token }: CallerPermissions, why: string, flags = ''): CodedError {
  if (token?.person !== undefined)
    return new CodedError('forbidden', `${why}. An admin can change that in the SSO file`);
  return new CodedError('forbidden', `${why}. An admin can create another token with: carillon token create${flags}`);
}

function callerOf({ token, hasToken }: CallerPermissions): string {
  if (token !== undefined) return `${token.person === undefined ? 'token' : 'user'} ${token.name}`;
  return hasToken === true ? 'the token of --api-token-file' : 'a request without a token';
}

/** Ends streams and downloads once the token is invalid. Heartbeats ensure a check every few seconds. */
export function whileValid(context: ApiContext, { rights }: ApiRequest, answer: ApiResponse): ApiResponse {
  const { events, file } = answer;
  const token = rights?.token;
  if (token === undefined) return answer;
  if (file !== undefined) return { ...answer, file: checkedChunks(context, token, file) };
  if (events === undefined) return answer;
  const next = events.next.bind(events);
  events.next = async (): Promise<IteratorResult<StreamEvent>> => {
    const result = await next();
    if (result.done === true || (await isValid(context, token))) return result;
    await events.return(undefined);
    return { done: true, value: undefined };
  };
  return answer;
}

type Checking = Pick<ApiContext, 'access' | 'clock'>;

/** No request waits longer than this, so a token that expires later needs no timer. */
const WAIT_MS_MAX = 86_400_000;

/** Returns the result of `waiting`, or throws `unauthorized` as soon as the token is revoked or expires. */
export async function unlessRevoked<Value>(
  context: Checking,
  token: Credential,
  waiting: Promise<Value>,
): Promise<Value> {
  const { access, clock } = context;
  let timer: Timer | undefined;
  let unwatch = (): void => {};
  const ended = new Promise<never>((_resolve, reject) => {
    const end = (): void => reject(unauthorized(context, token));
    const { person, value } = token;
    unwatch = (person && access.sso?.people.watch(person, value, end)) ?? access.tokens.watch(value.hash, end);
    const leftMs = (token.value.expiresMs ?? Number.POSITIVE_INFINITY) - clock.now();
    if (leftMs <= WAIT_MS_MAX) timer = clock.after(Math.max(0, leftMs), end);
  });
  try {
    const value = await Promise.race([waiting, ended]);
    // The result may arrive before the revocation notice.
    if (await isValid(context, token)) return value;
    throw unauthorized(context, token);
  } finally {
    unwatch();
    timer?.cancel();
  }
}

/** Fails the download at its next chunk, so that a partial file is not mistaken for a complete one. */
async function* checkedChunks(
  context: Checking,
  token: Credential,
  file: AsyncGenerator<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  for await (const chunk of file) {
    if (!(await isValid(context, token))) throw unauthorized(context, token);
    yield chunk;
  }
}

export async function isValid({ access, clock }: Checking, token: Credential): Promise<boolean> {
  if (token.person !== undefined) return access.sso?.people.isValid(token.person, token.value, clock.now()) ?? false;
  return !hasExpired(token, clock.now()) && (await access.tokens.findLocal(token.value.hash)) !== undefined;
}

function unauthorized({ clock }: Checking, token: Credential): CodedError {
  return invalidatedTokenError(token, clock.now());
}

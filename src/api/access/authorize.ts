/**
 * Authorization for both transports, checked before the handler runs.
 *
 *   token ─► operation's role ─► roles of its fields ─► context restricted to the token's scope ─► handler
 */

import { CodedError } from '../../base/errors.ts';
import { isAtLeast, type Role } from '../../jobs/role.ts';
import {
  type Answer,
  type AnswerEvent,
  type ApiContext,
  type Call,
  type Door,
  lockOf,
  type Operation,
} from '../call.ts';
import { isJsonObject, parseJson } from '../json-text.ts';
import { OPERATIONS } from '../operation-table.ts';
import { readFields } from '../query.ts';
import { plain } from '../query-kinds.ts';
import { identify, type Rights, unauthorizedError, withToken } from './identify.ts';
import { limitedBackend } from './limited-backend.ts';
import { judged } from './limited-writes.ts';
import { limitWords } from './limits.ts';
import { checkedChunks, isValid, unlessRevoked } from './still-valid.ts';

export interface Admitted {
  readonly context: ApiContext;
  readonly call: Call;
}

/** Returns the request with the caller's permissions, and a scoped context. Throws `unauthorized` or `forbidden`. */
export async function admit(context: ApiContext, door: Door, operation: Operation, given: Call): Promise<Admitted> {
  if (operation.isOpen === true) return { context, call: { ...given, rights: { role: operation.role } } };
  const rights = given.rights ?? (await rightsOf(context, door, given));
  const by = withToken(given.by ?? { door }, rights);
  const call = { ...given, ...(given.by === undefined ? {} : { by }), rights };
  const noted = (refusal: CodedError): CodedError => {
    const about = call.name === '' ? call.id : call.name;
    if (rights.hasToken === true) context.refused({ by, operation: operation.name, about });
    return refusal;
  };
  const lack = lackOf(rights, operation, call);
  if (lack !== null) throw noted(lack);
  const { token } = rights;
  if (token === undefined) return { context, call };
  const watched: ApiContext = { ...context, unlessRevoked: (waiting) => unlessRevoked(context, token, waiting) };
  const { limits } = token.value;
  if (limits === undefined) return { context: watched, call };
  const forbid = (what: string, why = `it is for ${limitWords(limits)}`): CodedError =>
    noted(forbidden(`'${operation.name}': token ${token.name} may not access ${what}: ${why}`));
  const { messages } = context;
  const backend = limitedBackend(context.backend, limits, forbid);
  const judging = { backend, limits, refuse: forbid };
  // A caller who cannot put jobs may still preview changes that others would make.
  const isPutting = isAtLeast(rights.role, OPERATIONS.put.role);
  return {
    call,
    context: {
      ...watched,
      backend,
      ...(isPutting ? { mayPut: (wanted) => judged(judging, { type: 'put-job', ...wanted }) } : {}),
      messages: {
        ...messages,
        test(job) {
          if (job === null) throw forbid('the notification channels of all jobs');
          return messages.test(job);
        },
      },
    },
  };
}

async function rightsOf({ access, clock }: ApiContext, door: Door, { authorization }: Call): Promise<Rights> {
  const found = await identify(lockOf(access, door), authorization, clock.now());
  if ('role' in found) return found;
  throw unauthorizedError(found);
}

/** Reports the highest role that any part of the request needs, so that a retry with that role succeeds. */
function lackOf(rights: Rights, operation: Operation, { query, body }: Call): CodedError | null {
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
  return isAtLeast(rights.role, least) ? null : tooLow(rights, what, least);
}

/** `what` names the action, such as `'put'`. */
export function tooLow(rights: Rights, what: string, role: Role): CodedError {
  const limits = rights.token?.value.limits;
  const only = limits === undefined ? '' : `, for ${limitWords(limits)}`;
  const why = `${what} needs the role ${role}, and ${callerOf(rights)} has the role ${rights.role}${only}`;
  return forbidden(why, ` <name> --role ${role}`);
}

function forbidden(why: string, flags = ''): CodedError {
  return new CodedError('forbidden', `${why}. An admin can create another token with: carillon token create${flags}`);
}

function callerOf({ token, hasToken }: Rights): string {
  if (token !== undefined) return `token ${token.name}`;
  return hasToken === true ? 'the token of --api-token-file' : 'a request without a token';
}

/** Ends streams and downloads once the token is invalid. Heartbeats ensure a check every few seconds. */
export function whileValid(context: ApiContext, { rights }: Call, answer: Answer): Answer {
  const { events, file } = answer;
  const token = rights?.token;
  if (token === undefined) return answer;
  if (file !== undefined) return { ...answer, file: checkedChunks(context, token, file) };
  if (events === undefined) return answer;
  const next = events.next.bind(events);
  events.next = async (): Promise<IteratorResult<AnswerEvent>> => {
    const result = await next();
    if (result.done === true || (await isValid(context, token))) return result;
    await events.return(undefined);
    return { done: true, value: undefined };
  };
  return answer;
}

/** Handlers that create, list and revoke client tokens, and show the caller's identity. */

import { CodedError, type ValidationError } from '../../base/errors.ts';
import { sha256Hex } from '../../base/hash.ts';
import { pluralize } from '../../base/text/pluralize.ts';
import { formatCaller } from '../../jobs/caller.ts';
import type { Json } from '../../jobs/job.ts';
import { readUntil } from '../../jobs/pause.ts';
import { isAtLeast, type Role } from '../../jobs/role.ts';
import { type WallClock, writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { RecordChange, Records } from '../../scheduler/state/model/record-rows.ts';
import { parseJson, shorten, shortenValue } from '../json.ts';
import { OPERATIONS } from '../operation-table.ts';
import { invalid, VALIDATION_ERRORS_MAX } from '../problem.ts';
import {
  type Access,
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  wallClockIn,
  warningHeader,
} from '../request.ts';
import { expectResult, submit } from '../submit.ts';
import { writeInstantOrNull } from '../view-json.ts';
import type { CallerPermissions, Person } from './credentials.ts';
import type { TokenAnswer, Whoami } from './schemas.ts';
import { type Fail, readScope, writeScope } from './scope-parser.ts';
import { findMapping, mappedGroups } from './sso-config.ts';
import type { Token } from './token-cache.ts';
import { makeToken } from './token-format.ts';
import { CLIENT_USER, derivedUserOf, loginIdOf } from './token-logins.ts';

export const ACCESS_HANDLERS = {
  whoami: whoAmI,
  'token-list': listTokens,
  'token-create': createToken,
  'token-revoke': revokeToken,
};

async function whoAmI({ access }: ApiContext, { by, rights }: ApiRequest): Promise<ApiResponse> {
  const { role, token } = rights as CallerPermissions;
  const body: Whoami = {
    name: token?.name ?? by?.name ?? '',
    token: token?.person === undefined ? (token?.name ?? null) : null,
    ...(token?.person === undefined ? {} : writePerson(token.person, access)),
    ...(token === undefined ? { role, expires_at: null } : writeRights(token.value)),
  };
  return { status: 200, headers: {}, body };
}

function writePerson(person: Person, { sso }: Access): Pick<Whoami, 'sign_in' | 'group' | 'groups'> {
  const roles = sso?.people.config.roles ?? [];
  const group = findMapping(roles, person)?.group;
  return { sign_in: person.method, ...(group && { group }), groups: mappedGroups(roles, person.groups) };
}

async function listTokens({ backend }: ApiContext): Promise<ApiResponse> {
  return { status: 200, headers: {}, body: (await backend.tokens.list()).map(writeToken) };
}

/** The minimum: a random token cannot be guessed, and NATS checks every connection again at each reload. */
const BCRYPT_COST = 4;

async function createToken(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { name } = request;
  const requested = readTokenRequest(request.body, wallClockIn(context));
  const text = makeToken();
  const hash = sha256Hex(text);
  const login = isAtLeast(requested.role, 'viewer')
    ? { natsHash: (await import('bcryptjs')).hashSync(text, BCRYPT_COST) }
    : {};
  await setToken(context, request, { name, value: { hash, ...login, ...requested }, isNew: true }, hash).catch(
    (error: unknown) => {
      if (!(error instanceof CodedError && (error.code === 'request-id-reused' || error.code === 'conflict')))
        throw error;
      // This also covers a retry whose first response, with the token in it, was lost.
      const advice = `revoke it, or choose another name: carillon token revoke ${name}`;
      throw new CodedError(
        'conflict',
        `token '${name}' already exists, and its value cannot be shown again: ${advice}`,
      );
    },
  );
  const made = (await context.backend.tokens.list()).find((token) => token.value.hash === hash);
  if (made === undefined) throw new CodedError('conflict', `token '${name}' was revoked concurrently`);
  const body = { ...writeToken(made), token: text };
  const warnings = [
    ...openApiWarnings(context.access),
    ...sharedNodeWarnings(made.value),
    ...sharedLimitWarnings(context, made.value),
  ];
  return { status: 201, headers: warningHeader(warnings), body };
}

async function revokeToken(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { name } = request;
  const connections = context.access.tokens.connectionsOf(name);
  await setToken(context, request, { name, value: null }, '');
  const warning = `token '${name}' was in use by at least ${pluralize(connections, 'connection')}. Workers that use it abort their attempts and stop: restart them with a new token`;
  return { ...(await listTokens(context)), headers: warningHeader(connections > 0 ? [warning] : []) };
}

type TokenChange = Omit<Extract<RecordChange, { readonly kind: 'token' }>, 'kind'>;

async function setToken(context: ApiContext, request: ApiRequest, change: TokenChange, body: string): Promise<void> {
  expectResult(await submit(context, request, { type: 'set-record', kind: 'token', ...change }, { body }), 'record');
  await context.access.tokens.renew();
}

function writeToken({ name, value, createdMs, by }: Token): TokenAnswer {
  const signature = by === undefined ? {} : { by: formatCaller(by) };
  const user = name === CLIENT_USER ? derivedUserOf(loginIdOf(value.hash)) : name;
  const login = value.natsHash === undefined ? {} : { nats_user: user };
  return { name, ...writeRights(value), ...login, created_at: writeInstant(createdMs), ...signature };
}

function writeRights({ role, limits = {}, expiresMs }: Records['token']) {
  return { role, ...writeScope(limits), expires_at: writeInstantOrNull(expiresMs ?? null) };
}

/** The token's creator may assume that the API is now protected. */
function openApiWarnings({ apiToken }: Access): readonly string[] {
  return apiToken === null
    ? [
        'HTTP requests without a token still have full access on this server: to require a token, start each server with --api-token-file',
      ]
    : [];
}

/** A scope of job names or labels looks like isolation, but does not restrict where those jobs run. */
function sharedNodeWarnings({ role, limits: scope }: Records['token']): readonly string[] {
  return role === 'operator' && scope !== undefined && scope.nodes === undefined
    ? ["this token can run jobs on any node, including other teams' machines: to restrict it, create it with --nodes"]
    : [];
}

/** Unlike `su` and `secrets`, `limits` restricts nothing when it is omitted, which the token's creator may not expect. */
function sharedLimitWarnings({ backend }: ApiContext, { role, limits: scope }: Records['token']): readonly string[] {
  const isOpen = role === 'operator' && scope !== undefined && scope.limits === undefined;
  return isOpen && backend.cluster.storedLimits().length > 0
    ? ['jobs of this token may use any concurrency limit: to restrict them, create it with --limits']
    : [];
}

const { fields: FIELDS } = OPERATIONS['token-create'];
const TEXT_MAX = 255;
const EXPIRES = 'a future time, such as 90d, 12h or 2027-12-24T18:00:00Z';

/** Throws `invalid` with all validation errors. */
function readTokenRequest(body: Uint8Array, clock: WallClock): Omit<Records['token'], 'hash'> {
  const sent = body.byteLength === 0 ? {} : parseJson(body);
  if (sent === null || typeof sent !== 'object' || Array.isArray(sent))
    throw invalid('the token', [
      { field: '', value: null, allowed: '{"role": "viewer"}', message: 'is not a JSON object' },
    ]);
  const given = Object.fromEntries(Object.entries(sent).filter(([, value]) => value !== null && value !== ''));
  const faults: ValidationError[] = [];
  const fail: Fail = (field, value, allowed, message = 'is not allowed') => {
    faults.push({ field: shorten(field, TEXT_MAX), value: shortenValue(value), allowed, message });
  };

  const role = readRole(given['role'], fail);
  const limits = readScope(given, fail);
  const expiresMs = readExpiry(given['expires'], clock, fail);
  if (limits !== undefined && role === 'admin')
    fail(
      'role',
      role,
      'viewer, runner or operator',
      'cannot be restricted: an admin could create an unrestricted token',
    );
  if (limits !== undefined && role === 'metrics')
    fail('role', role, 'viewer, runner or operator', 'cannot be restricted: metrics cover all jobs');
  if (faults.length > 0) throw invalid('the token', faults.slice(0, VALIDATION_ERRORS_MAX));
  return { role, ...(limits === undefined ? {} : { limits }), ...(expiresMs === undefined ? {} : { expiresMs }) };
}

function readRole(given: Json | undefined, fail: Fail): Role {
  const role = typeof given === 'string' ? FIELDS.role.read(given.trim().toLowerCase()) : undefined;
  if (role === undefined)
    fail('role', given ?? null, FIELDS.role.allowed, given === undefined ? 'is missing' : undefined);
  return role ?? 'viewer';
}

function readExpiry(given: Json | undefined, { nowMs, zone }: WallClock, fail: Fail): number | undefined {
  if (given === undefined) return undefined;
  const untilMs = typeof given === 'string' ? readUntil(given.trim(), nowMs, zone) : undefined;
  if (untilMs === undefined) fail('expires', given, EXPIRES);
  return untilMs;
}

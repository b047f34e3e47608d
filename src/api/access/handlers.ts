/** Handlers that create, list and revoke client tokens, and show the caller's identity. */

import { CodedError, type ValidationError } from '../../base/errors.ts';
import { sha256Hex } from '../../base/hash.ts';
import { nearestName } from '../../base/text/nearest-name.ts';
import { formatCaller } from '../../jobs/caller.ts';
import type { Json } from '../../jobs/job.ts';
import { readUntil } from '../../jobs/pause.ts';
import { parseTags, validateSelector } from '../../jobs/placement/placement.ts';
import type { Role } from '../../jobs/role.ts';
import { type WallClock, writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { RecordChange, Records, TokenLimits } from '../../scheduler/state/model/record-rows.ts';
import { parseJson, shorten, shortenValue } from '../json.ts';
import { COMMON_QUERY, OPERATIONS } from '../operation-table.ts';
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
import type { CallerPermissions } from './authenticate.ts';
import type { TokenAnswer, Whoami } from './schemas.ts';
import type { Token } from './token-cache.ts';
import { makeToken } from './token-format.ts';

export const ACCESS_HANDLERS = {
  whoami: whoAmI,
  'token-list': listTokens,
  'token-create': createToken,
  'token-revoke': revokeToken,
};

async function whoAmI(_context: ApiContext, { by, rights }: ApiRequest): Promise<ApiResponse> {
  const { role, token } = rights as CallerPermissions;
  const body: Whoami = {
    name: token?.name ?? by?.name ?? '',
    token: token?.name ?? null,
    ...(token === undefined ? { role, expires_at: null } : writeRights(token.value)),
  };
  return { status: 200, headers: {}, body };
}

async function listTokens({ backend }: ApiContext): Promise<ApiResponse> {
  return { status: 200, headers: {}, body: (await backend.tokens()).map(writeToken) };
}

async function createToken(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { name } = request;
  const requested = readTokenRequest(request.body, wallClockIn(context));
  const text = makeToken();
  const hash = sha256Hex(text);
  await setToken(context, request, { name, value: { hash, ...requested }, isNew: true }, hash).catch(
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
  const made = (await context.backend.tokens()).find((token) => token.value.hash === hash);
  if (made === undefined) throw new CodedError('conflict', `token '${name}' was revoked concurrently`);
  const body = { ...writeToken(made), token: text };
  return { status: 201, headers: warningHeader(unprotectedTransportWarnings(context.access)), body };
}

async function revokeToken(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { name } = request;
  await setToken(context, request, { name, value: null }, '');
  return listTokens(context);
}

type TokenChange = Omit<Extract<RecordChange, { readonly kind: 'token' }>, 'kind'>;

async function setToken(context: ApiContext, request: ApiRequest, change: TokenChange, body: string): Promise<void> {
  expectResult(await submit(context, request, { type: 'set-record', kind: 'token', ...change }, { body }), 'record');
  await context.access.tokens.renew();
}

function writeToken({ name, value, createdMs, by }: Token): TokenAnswer {
  const signature = by === undefined ? {} : { by: formatCaller(by) };
  return { name, ...writeRights(value), created_at: writeInstant(createdMs), ...signature };
}

function writeRights({ role, limits = {}, expiresMs }: Records['token']) {
  return { role, ...limits, expires_at: writeInstantOrNull(expiresMs ?? null) };
}

/** Warns about transports that require no token, which the token's creator may assume are protected. */
function unprotectedTransportWarnings({ apiToken, natsRole }: Access): readonly string[] {
  const http =
    'HTTP requests without a token still have full access on this server: to require a token, start each server with --api-token-file';
  const nats = `NATS requests without a token still have the role ${natsRole} on this server: to change that, start each server with --nats-role`;
  return [...(apiToken === null ? [http] : []), ...(natsRole === null ? [] : [nats])];
}

const { fields: FIELDS } = OPERATIONS['token-create'];
/** Other fields that the body can contain over NATS. */
const ENVELOPE_FIELDS = ['name', 'id', ...Object.keys(COMMON_QUERY)];
const LIST_MAX = 100;
const TEXT_MAX = 255;
const PATTERN = /^[\p{Ll}\p{Lo}\p{Lm}\p{M}\p{N}_*-]+$/u;
const SECRETS = /^[A-Za-z0-9_.*-]+$/;
const EXPIRES = 'a future time, such as 90d, 12h or 2027-12-24T18:00:00Z';

type Fail = (field: string, value: Json, allowed: string, message?: string) => void;

/** Rejects unknown fields, so that a typo cannot widen a token. Throws `invalid` with all validation errors. */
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
  const names = Object.keys(FIELDS);
  for (const [field, value] of Object.entries(given))
    if (!Object.hasOwn(FIELDS, field) && !ENVELOPE_FIELDS.includes(field))
      fail(field, value, nearestName(field, names) ?? names.join(', '), 'is not a field of a token');

  const role = readRole(given['role'], fail);
  const limits = readLimits(given, fail);
  const expiresMs = readExpiry(given['expires'], clock, fail);
  if (limits !== undefined && role === 'admin')
    fail(
      'role',
      role,
      'viewer, runner or operator',
      'cannot be restricted: an admin could create an unrestricted token',
    );
  if (faults.length > 0) throw invalid('the token', faults.slice(0, VALIDATION_ERRORS_MAX));
  return { role, ...(limits === undefined ? {} : { limits }), ...(expiresMs === undefined ? {} : { expiresMs }) };
}

function readRole(given: Json | undefined, fail: Fail): Role {
  const role = typeof given === 'string' ? FIELDS.role.read(given.trim().toLowerCase()) : undefined;
  if (role === undefined)
    fail('role', given ?? null, FIELDS.role.allowed, given === undefined ? 'is missing' : undefined);
  return role ?? 'viewer';
}

function readLimits(given: Readonly<Record<string, Json>>, fail: Fail): TokenLimits | undefined {
  const { jobs, labels, nodes, su, secrets } = given;
  const limits = {
    ...(jobs === undefined
      ? {}
      : { jobs: readList('jobs', jobs, PATTERN, 'lower-case names of jobs, such as backup-*', fail) }),
    ...(labels === undefined ? {} : { labels: readPairs('labels', labels, fail) }),
    ...(nodes === undefined ? {} : { nodes: readNodes(nodes, fail) }),
    ...(su === undefined ? {} : { su: readList('su', su, /^[^:\s\0]+(:[^:\s\0]*)?$/, 'user, or user:group', fail) }),
    ...(secrets === undefined
      ? {}
      : { secrets: readList('secrets', secrets, SECRETS, 'names of secrets, such as db-*', fail) }),
  };
  return Object.keys(limits).length === 0 ? undefined : limits;
}

/** Accepts a list or a comma-separated string. */
function readList(field: string, given: Json, form: RegExp, allowed: string, fail: Fail): readonly string[] {
  const items = typeof given === 'string' ? given.split(',') : Array.isArray(given) ? (given as readonly Json[]) : [];
  const texts = items.map((item) => (typeof item === 'string' ? item.trim() : ''));
  const wrong = texts.findIndex((text) => text.length > TEXT_MAX || !form.test(text));
  if (wrong >= 0) fail(field, items[wrong] ?? null, allowed);
  else if (texts.length === 0 || texts.length > LIST_MAX) fail(field, given, `a list of 1 to ${LIST_MAX}: ${allowed}`);
  return texts;
}

function readPairs(field: string, given: Json, fail: Fail): Readonly<Record<string, string>> {
  const pairs = given !== null && typeof given === 'object' && !Array.isArray(given) ? Object.entries(given) : [];
  const isText = (pair: readonly [string, Json]): pair is [string, string] => typeof pair[1] === 'string';
  if (pairs.length > 0 && pairs.length <= LIST_MAX && pairs.every(isText)) return Object.fromEntries(pairs);
  fail(field, given, 'an object with string values, such as {"team": "db"}');
  return {};
}

/** Rejects a node count in a tag, and negated or alternative values: a token's tags must match exactly. */
function readNodes(given: Json, fail: Fail): Readonly<Record<string, string>> {
  const tags = readPairs('nodes', given, fail);
  const parsed = parseTags(tags);
  if (parsed.type === 'fault' || parsed.count !== null) fail('nodes', given, 'tags without a count');
  for (const [tag, value] of Object.entries(tags)) {
    const fault = validateSelector(tag, value);
    if (fault !== null || value.startsWith('!') || value.includes('|')) fail(`nodes.${tag}`, value, 'one value');
  }
  return tags;
}

function readExpiry(given: Json | undefined, { nowMs, zone }: WallClock, fail: Fail): number | undefined {
  if (given === undefined) return undefined;
  const untilMs = typeof given === 'string' ? readUntil(given.trim(), nowMs, zone) : undefined;
  if (untilMs === undefined) fail('expires', given, EXPIRES);
  return untilMs;
}

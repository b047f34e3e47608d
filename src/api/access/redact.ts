/** Masks plaintext secrets for callers below the operator role. `dispatch.ts` applies it to responses and their events. */

import { membersOf, partsOf } from '../../base/json/json-parts.ts';
import type { Json } from '../../jobs/job.ts';
import { isAtLeast } from '../../jobs/role.ts';
import { withoutPlainSecrets } from '../../jobs/secrets/plain-secrets.ts';
import { type JsonOut, RawJson, writeJson } from '../json.ts';
import type { ApiResponse, StreamEvent } from '../request.ts';
import type { CallerPermissions } from './credentials.ts';

export function redactSecrets(rights: Pick<CallerPermissions, 'role'> | undefined, answer: ApiResponse): ApiResponse {
  if (maySeeSecrets(rights)) return answer;
  if (answer.events !== undefined) redactEvents(answer.events);
  return { ...answer, body: redactIn(answer.body) };
}

/** In place, because a wrapping generator would pass on `return` only between two events. */
function redactEvents(events: AsyncGenerator<StreamEvent>): void {
  const next = events.next.bind(events);
  events.next = async (): Promise<IteratorResult<StreamEvent>> => {
    const result = await next();
    return result.done === true ? result : { done: false, value: redactIn(result.value as JsonOut) as StreamEvent };
  };
}

/** Redacts a payload's JSON text before it is cut for a preview, after which `redactSecrets` could not parse it. */
export function redactPayload(rights: Pick<CallerPermissions, 'role'> | undefined, json: string): string {
  return maySeeSecrets(rights) ? json : writeJson(redactRaw('payload', new RawJson(json)));
}

/** Redacts a part of a response, such as a run's result. */
export function redactValue(rights: Pick<CallerPermissions, 'role'> | undefined, value: JsonOut): JsonOut {
  return maySeeSecrets(rights) ? value : redactIn(value);
}

export function redactHeader(rights: Pick<CallerPermissions, 'role'> | undefined, name: string, value: string): string {
  return maySeeSecrets(rights) ? value : String(withoutPlainSecrets(`headers.${name}`, value));
}

export function maySeeSecrets(rights: Pick<CallerPermissions, 'role'> | undefined): boolean {
  return rights === undefined || isAtLeast(rights.role, 'operator');
}

/** Job and run fields that can contain secrets, at any depth of a response. */
const SENSITIVE_FIELDS: ReadonlySet<string> = new Set([
  'command',
  'executor_config',
  'env',
  'headers',
  'inputs',
  'processors',
  'webhook_secret',
]);

function redactIn(value: JsonOut): JsonOut {
  if (Array.isArray(value)) return value.map(redactIn);
  if (value === null || typeof value !== 'object' || value instanceof RawJson) return value;
  const fields = Object.entries(value as Readonly<Record<string, JsonOut>>);
  return Object.fromEntries(fields.map(([name, own]) => [name, redactField(name, own)]));
}

function redactField(name: string, value: JsonOut): JsonOut {
  if ((name === 'payload' || name === 'checkpoint') && value instanceof RawJson) return redactRaw('payload', value);
  return SENSITIVE_FIELDS.has(name) ? redactOptions(name, value) : redactIn(value);
}

function redactOptions(path: string, value: JsonOut): JsonOut {
  if (value === null || typeof value !== 'object' || Array.isArray(value))
    return withoutPlainSecrets(path, value as Json);
  const options = Object.entries(value as Readonly<Record<string, JsonOut>>).map(([name, own]) => {
    const ownPath = `${path}.${name}`;
    return [name, own instanceof RawJson ? redactRaw(ownPath, own) : withoutPlainSecrets(ownPath, own as Json)];
  });
  return Object.fromEntries(options);
}

/** Keeps the original JSON text unless something is redacted. */
function redactRaw(path: string, value: RawJson): JsonOut {
  const read = JSON.parse(value.text) as Json;
  const hidden = withoutPlainSecrets(path, read);
  return JSON.stringify(hidden) === JSON.stringify(read) ? value : withExactNumbers(hidden, value.text);
}

/** Restores the numbers that parsing has changed. `text` is the JSON that `value` was masked from. */
function withExactNumbers(value: Json, text: string): JsonOut {
  if (typeof value === 'number') return String(value) === text ? value : new RawJson(text);
  if (value === null || typeof value !== 'object') return value;
  if (Array.isArray(value)) return partsOf(text).map((part, at) => withExactNumbers(value[at] ?? null, part));
  const members = membersOf(text);
  return Object.fromEntries(
    Object.entries(value).map(([name, own]) => [name, withExactNumbers(own, members.get(name) ?? 'null')]),
  );
}

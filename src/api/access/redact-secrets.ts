/** Redacts plaintext secrets in jobs for clients below the operator role. */
import type { Json } from '../../jobs/job.ts';
import { isAtLeast } from '../../jobs/role.ts';
import { withoutPlainSecrets } from '../../jobs/secrets/plain-secrets.ts';
import { type JsonOut, RawJson } from '../json.ts';
import type { ApiResponse } from '../request.ts';
import type { CallerPermissions } from './authenticate.ts';

export function redactSecrets(rights: Pick<CallerPermissions, 'role'> | undefined, answer: ApiResponse): ApiResponse {
  if (rights === undefined || isAtLeast(rights.role, 'operator') || answer.body === undefined) return answer;
  return { ...answer, body: redactIn(answer.body) };
}

/** Job fields that can contain secrets, at any depth of a response. */
const SENSITIVE_FIELDS: ReadonlySet<string> = new Set([
  'command',
  'executor_config',
  'env',
  'processors',
  'webhook_secret',
]);

function redactIn(value: JsonOut): JsonOut {
  if (Array.isArray(value)) return value.map(redactIn);
  if (value === null || typeof value !== 'object' || value instanceof RawJson) return value;
  const fields = Object.entries(value as Readonly<Record<string, JsonOut>>);
  return Object.fromEntries(
    fields.map(([name, own]) => [name, SENSITIVE_FIELDS.has(name) ? redactOptions(name, own) : redactIn(own)]),
  );
}

function redactOptions(path: string, value: JsonOut): JsonOut {
  if (value === null || typeof value !== 'object' || Array.isArray(value))
    return withoutPlainSecrets(path, value as Json);
  const options = Object.entries(value as Readonly<Record<string, JsonOut>>).map(([name, own]) => {
    if (!(own instanceof RawJson)) return [name, withoutPlainSecrets(`${path}.${name}`, own as Json)];
    const read = JSON.parse(own.text) as Json;
    const hidden = withoutPlainSecrets(`${path}.${name}`, read);
    // Keep the original JSON text unless something was redacted.
    return [name, JSON.stringify(hidden) === JSON.stringify(read) ? own : hidden];
  });
  return Object.fromEntries(options);
}

/** Redacts plaintext secrets in jobs for clients below the operator role. */
import type { Json } from '../jobs/job.ts';
import { isAtLeast } from '../jobs/role.ts';
import { withoutPlainSecrets } from '../jobs/secrets/plain-secrets.ts';
import type { Rights } from './access/identify.ts';
import type { Answer } from './call.ts';
import { type JsonOut, WrittenJson } from './json-text.ts';

export function hideSecrets(rights: Pick<Rights, 'role'> | undefined, answer: Answer): Answer {
  if (rights === undefined || isAtLeast(rights.role, 'operator') || answer.body === undefined) return answer;
  return { ...answer, body: hideIn(answer.body) };
}

/** Job fields that can contain secrets, at any depth of a response. */
const HOLDERS: ReadonlySet<string> = new Set(['command', 'executor_config', 'env', 'processors', 'webhook_secret']);

function hideIn(value: JsonOut): JsonOut {
  if (Array.isArray(value)) return value.map(hideIn);
  if (value === null || typeof value !== 'object' || value instanceof WrittenJson) return value;
  const fields = Object.entries(value as Readonly<Record<string, JsonOut>>);
  return Object.fromEntries(
    fields.map(([name, own]) => [name, HOLDERS.has(name) ? hideOptions(name, own) : hideIn(own)]),
  );
}

function hideOptions(path: string, value: JsonOut): JsonOut {
  if (value === null || typeof value !== 'object' || Array.isArray(value))
    return withoutPlainSecrets(path, value as Json);
  const options = Object.entries(value as Readonly<Record<string, JsonOut>>).map(([name, own]) => {
    if (!(own instanceof WrittenJson)) return [name, withoutPlainSecrets(`${path}.${name}`, own as Json)];
    const read = JSON.parse(own.text) as Json;
    const hidden = withoutPlainSecrets(`${path}.${name}`, read);
    // Keep the original JSON text unless something was redacted.
    return [name, JSON.stringify(hidden) === JSON.stringify(read) ? own : hidden];
  });
  return Object.fromEntries(options);
}

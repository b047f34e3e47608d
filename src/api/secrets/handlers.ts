/** Handlers for secrets. The receiving server encrypts them, so the Raft log and the state never hold plaintext. */

import { CodedError, noSuch } from '../../base/errors.ts';
import { MASKED_CHARACTERS_MIN } from '../../base/text/mask.ts';
import type { SecretBox } from '../../cluster/secret-box.ts';
import { formatCaller } from '../../jobs/caller.ts';
import { configWithFields } from '../../jobs/executor-kinds/shell-fields.ts';
import type { Job } from '../../jobs/job.ts';
import { RECORD_NAME_SYNTAX } from '../../jobs/names.ts';
import type { ExecutorConfig } from '../../jobs/options/option-reader.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { describeUsers } from '../../jobs/secrets/describe-users.ts';
import { embeddedReferences } from '../../jobs/secrets/embedded-references.ts';
import { plainSecrets } from '../../jobs/secrets/plain-secrets.ts';
import {
  mentionsSecrets,
  optionOf,
  SECRETS_MAX,
  secretNames,
  secretNamesIn,
  unresolvedReferences,
} from '../../jobs/secrets/references.ts';
import { sealedName } from '../../messages/stored-receivers.ts';
import type { RecordChange, RecordRow } from '../../scheduler/state/model/record-rows.ts';
import { parseJson, shorten } from '../json.ts';
import { afterWrite, readAfterWrite } from '../partial-write.ts';
import { invalid } from '../problem.ts';
import { readFields } from '../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, warningHeader } from '../request.ts';
import { expectResult, submit } from '../submit.ts';
import { SECRET_OPERATIONS } from './definitions.ts';
import type { Secret } from './schemas.ts';

export const SECRET_HANDLERS = {
  secrets: listSecrets,
  'secret-set': setSecret,
  'secret-delete': deleteSecret,
  'secret-rekey': rekeySecrets,
};

/** Maximum size of one secret. `SECRETS_MAX` limits how many secrets a job may use. */
const VALUE_BYTES_MAX = 16 * 1024;

async function listSecrets({ backend, secrets }: ApiContext, _request: ApiRequest): Promise<ApiResponse> {
  const rows = await backend.secrets.list();
  const users = rows.length === 0 ? undefined : await backend.secrets.users();
  return { status: 200, headers: {}, body: rows.map((row) => writeSecret(row, secrets?.box, users?.get(row.name))) };
}

async function setSecret(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { name } = request;
  const value = readValue(request);
  const { box, warnings } = keyOf(context);
  const intent = { type: 'set-record', kind: 'secret', name, value: { sealed: box.seal(name, value) } } as const;
  expectResult(await submit(context, request, intent, { body: box.fingerprint(value) }), 'record');
  const headers = warningHeader(warnings);
  return { status: 200, headers, body: writeSecret(await readAfterWrite(find(context, name)), box) };
}

async function deleteSecret(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { force } = readFields(SECRET_OPERATIONS['secret-delete'].query, request.query);
  // A job that uses the secret may just have been saved through another server.
  await context.backend.catchUp();
  const found = await find(context, request.name);
  const body = writeSecret(found, context.secrets?.box, (await context.backend.secrets.users()).get(found.name));
  if (body.used_by && force !== 'true') {
    const remedy = 'remove it from those jobs first, or delete it with --force (force=true in the API)';
    throw new CodedError('conflict', `secret ${found.name} is used by ${describeUsers(body.used_by)}: ${remedy}`);
  }
  expectResult(
    await submit(context, request, { type: 'set-record', kind: 'secret', name: request.name, value: null }),
    'record',
  );
  return { status: 200, headers: {}, body };
}

/** Re-encrypts secrets and receivers one at a time, so that a retry continues where this request stopped. */
async function rekeySecrets(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { box } = keyOf(context);
  const { secrets, notifications } = context.backend;
  const all = [
    ...(await secrets.list()).map((row) => ({ kind: 'secret', row, name: row.name })),
    ...(await notifications.receivers()).map((row) => ({ kind: 'receiver', row, name: sealedName(row.name) })),
  ];
  const old = all.filter(({ row }) => !box.isCurrent(row.value.sealed));
  const opened = old.map((one) => ({ ...one, value: box.open(one.name, one.row.value.sealed) }));
  const closed = opened.filter(({ value }) => value === undefined).map(({ name }) => name);
  if (closed.length > 0) {
    const names = `${closed.slice(0, 10).join(', ')}${closed.length > 10 ? ` and ${closed.length - 10} more` : ''}`;
    const remedy = 'start this server with the previous key in --other-cluster-key-file, or set the secrets again';
    throw new CodedError('conflict', `this server lacks the key that encrypts ${names}: ${remedy}`);
  }
  for (const [done, { kind, row, name, value = '' }] of opened.entries()) {
    const resealed = { ...row.value, sealed: box.seal(name, value) };
    const change = { kind, name: row.name, value: resealed, instead: row.value.sealed } as RecordChange;
    // Ignore a refusal, which means that the secret was changed meanwhile. If needed, the next rekey covers it.
    await submit(context, { ...request, requestId: undefined }, { type: 'set-record', ...change }).catch(
      (error: unknown) => {
        throw done === 0 ? error : afterWrite(error, `${done} of ${opened.length} secrets were re-encrypted`);
      },
    );
  }
  return { status: 200, headers: {}, body: { rekeyed: opened.length } };
}

/** Warns about a job's missing secrets, malformed secret references and plaintext secrets. */
export function secretWarnings(
  { backend, secrets }: Pick<ApiContext, 'backend' | 'secrets'>,
  job: Job,
): readonly string[] {
  const config = configWithFields(job);
  const named = secretNames(job.executor, config);
  const missing = named.filter((name) => !backend.secrets.has(name));
  const missingForWebhook = secretNamesIn(job.webhookSecret).filter((name) => !backend.secrets.has(name));
  const plain = secrets === undefined ? [] : plainSecretsOf(job);
  return [
    ...(named.length > SECRETS_MAX ? [`uses ${named.length} secrets: runs fail with more than ${SECRETS_MAX}`] : []),
    ...missing.map((name) => `there is no secret ${name} yet: runs fail until you run carillon secret set ${name}`),
    ...missingForWebhook.map(
      (name) =>
        `there is no secret ${name} yet: the webhook rejects requests until you run carillon secret set ${name}`,
    ),
    ...literalTextWarnings(job.executor, config),
    ...(mentionsSecrets(job.processors)
      ? ['processors cannot use secrets: a reference is treated as literal text there']
      : []),
    ...(plain.length === 0
      ? []
      : [`${plain.join(', ')} ${plain.length === 1 ? 'holds a secret' : 'hold secrets'} in plain text: ${ADVICE}`]),
  ];
}

function literalTextWarnings(executor: string, config: ExecutorConfig): readonly string[] {
  if (!mentionsSecrets(config)) return [];
  const warnings = Object.entries(config).flatMap(([option, value]) => {
    const embedded = embeddedReferences(executor, { [option]: value });
    const others = unresolvedReferences(executor, { [option]: value }).filter(
      (text) => !embedded.some((name) => text.split(/[&@#;]/)[0] === `secret:${name}`),
    );
    const advice = (name: string): string =>
      optionOf(executor, option)?.isCommandLine === true
        ? STAYS
        : `is treated as literal text inside a longer value: write \${secret:${name}}, in single quotes in a shell`;
    return [
      // The start of an invalid name, as in `secret:a/b`, is not a name.
      ...embedded
        .filter((name) => !others.some((text) => text.startsWith(`secret:${name}`)))
        .map((name) => `secret:${name} ${advice(name)}`),
      ...others.map((text) => `${shorten(text, 80)} ${STAYS}`),
    ];
  });
  return [...new Set(warnings)].slice(0, SECRETS_MAX);
}

const STAYS = `is treated as literal text: a secret name has ${RECORD_NAME_SYNTAX}; pass secrets to commands through env, because other users can read a command line`;
const ADVICE = `store it with carillon secret set NAME and use '\${secret:NAME}' instead; pass it to a command through env`;

function plainSecretsOf({ executorConfig, env }: Job): readonly string[] {
  const parts = { executor_config: executorConfig, env };
  return Object.entries(parts)
    .flatMap(([path, value]) => plainSecrets(path, value))
    .slice(0, SHOWN_MAX);
}

const SHOWN_MAX = 10;

async function find({ backend }: ApiContext, name: string): Promise<RecordRow<'secret'>> {
  const found = (await backend.secrets.list()).find((row) => row.name === name);
  if (found === undefined) throw new CodedError('not-found', noSuch('secret', shorten(name, 80)));
  return found;
}

/** Errors never include the value. */
function readValue({ body, query }: ApiRequest): string {
  const { unmasked } = readFields(SECRET_OPERATIONS['secret-set'].query, query);
  const sent: unknown = body.byteLength === 0 ? {} : parseJson(body);
  const { value } = Object(sent) as { readonly value?: unknown };
  const message =
    typeof value !== 'string' || value === ''
      ? 'is missing'
      : value.includes('\0')
        ? 'holds a NUL character'
        : Buffer.byteLength(value) > VALUE_BYTES_MAX
          ? `has ${Buffer.byteLength(value)} bytes`
          : undefined;
  const refuse = (allowed: string, message: string): CodedError =>
    invalid('the secret', [{ field: 'value', value: null, allowed, message }]);
  if (message !== undefined)
    throw refuse(`a string of 1 to ${VALUE_BYTES_MAX} bytes in the value field of the body`, message);
  if ((value as string).length < MASKED_CHARACTERS_MIN && unmasked !== 'true')
    throw refuse(
      `at least ${MASKED_CHARACTERS_MIN} characters, or fewer with --unmasked (unmasked=true in the API)`,
      'is so short that it cannot be masked in job output',
    );
  return value as string;
}

export function keyOf({ secrets }: ApiContext): { readonly box: SecretBox; readonly warnings: readonly string[] } {
  if (secrets !== undefined) return secrets;
  const message = 'secrets are encrypted with the cluster key, and this server has none';
  throw new CodedError('conflict', `${message}: start all nodes with --cluster-key-file`);
}

function writeSecret(
  { name, createdMs, modifiedMs, by, value }: RecordRow<'secret'>,
  box: SecretBox | undefined,
  users?: readonly string[],
): Secret {
  return {
    name,
    created_at: writeInstant(createdMs),
    modified_at: writeInstant(modifiedMs),
    ...(by === undefined ? {} : { by: formatCaller(by) }),
    ...(users && { used_by: { count: users.length, jobs: users.toSorted().slice(0, SHOWN_MAX) } }),
    ...(box === undefined || box.isCurrent(value.sealed) ? {} : { is_old_key: true }),
  };
}

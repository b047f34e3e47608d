/** `carillon cluster revoke-credentials`: ends the stored credentials that an intruder could have created or read. */
import { randomBytes } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import type { Command } from 'commander';
import type { OperationName } from '../../../api/operation-table.ts';
import { CodedError } from '../../../base/errors.ts';
import { membersOf, partsOf } from '../../../base/json/json-parts.ts';
import { isRequestError } from '../../../client/client.ts';
import { secretNamesIn } from '../../../jobs/secrets/references.ts';
import { confirm, isInteractive } from '../common/confirm.ts';
import { fetchList } from '../common/pages.ts';
import { answerOf, type ClientFlags, itemsOf, type Session, sessionAction } from '../common/session.ts';
import type { Call } from '../common/typed-calls.ts';

type Counts = Record<'tokens' | 'join_tokens' | 'identities', number>;

const CONSISTENT = { consistent: 'true' };
const PASSES_MAX = 10;
/** Lets requests finish that were authorised just before their token was revoked. */
const SETTLE_MS = 2_000;
const EFFECT = 'all tokens, join tokens and agent identities, and replace the webhook secrets written in jobs';

export function addRevokeCredentials(cluster: Command): void {
  const command = cluster
    .command('revoke-credentials')
    .description(`after replacing a leaked cluster key: revoke ${EFFECT}`)
    .option('--yes', 'do not ask for confirmation; required without a terminal');
  sessionAction<ClientFlags & { readonly yes?: boolean }>(command, async (session, { yes }) => {
    const { token } = answerOf(await session.ask({ operation: 'whoami' }));
    if (token !== null)
      throw new CodedError('invalid', `token '${token}' would revoke itself: use the cluster's admin token`);
    if (!yes && !isInteractive()) throw new CodedError('invalid', `nothing was revoked: add --yes to revoke ${EFFECT}`);
    if (!yes) await confirm(`Revoke ${EFFECT}?`, 'nothing was revoked');
    const counts = await revokeAll(session);
    const { webhooks, failed } = await replaceWebhookSecrets(session);
    const secrets = itemsOf(await session.ask({ operation: 'secrets' })).map(({ name }) => name);
    const lines = [
      `revoked tokens: ${counts.tokens}, join tokens: ${counts.join_tokens}, agent identities: ${counts.identities}`,
      `jobs with a new webhook secret: ${webhooks.join(', ') || 'none'}`,
      `secrets to change at their source and set again: ${secrets.join(', ') || 'none'}`,
    ];
    session.print(`${session.isJson ? JSON.stringify({ ...counts, webhooks, secrets }) : lines.join('\n')}\n`);
    if (failed.length === 0) return 0;
    const advice = 'change it, or disable or delete them';
    throw new CodedError('conflict', `these jobs still have their old webhook secret: ${failed.join(', ')}; ${advice}`);
  });
}

async function revokeAll({ ask }: Session): Promise<Counts> {
  const counts: Counts = { tokens: 0, join_tokens: 0, identities: 0 };
  const revoke = (call: Call<OperationName>): Promise<number> => ask(call).then(() => 1, unlessGone);
  for (let pass = 0; pass < PASSES_MAX; pass += 1) {
    // Each kind can create those after it.
    const tokens = itemsOf(await ask({ operation: 'token-list', query: CONSISTENT }));
    for (const { name } of tokens) counts.tokens += await revoke({ operation: 'token-revoke', name });
    const joinTokens = itemsOf(await ask({ operation: 'join-token-list', query: CONSISTENT }));
    for (const { id } of joinTokens) counts.join_tokens += await revoke({ operation: 'join-token-revoke', id });
    const agents = itemsOf(await ask({ operation: 'node-identities', query: CONSISTENT }));
    for (const { node } of agents) counts.identities += await revoke({ operation: 'node-revoke', name: node });
    if (tokens.length + joinTokens.length + agents.length === 0) return counts;
    await pause(SETTLE_MS);
  }
  throw new CodedError('conflict', 'credentials remain or keep appearing: block other clients, and run this again');
}

/** An ephemeral identity may have expired meanwhile. The next pass finds anything that is still there. */
function unlessGone(error: unknown): 0 {
  if (error instanceof CodedError && (error.code === 'not-found' || error.code === 'conflict')) return 0;
  throw error;
}

/**
 * Returns the names of the changed jobs, and of those that could not be saved. A stored secret needs no change, since the
 * new key cannot decrypt it.
 */
export async function replaceWebhookSecrets(
  session: Pick<Session, 'ask' | 'warn'>,
): Promise<Record<'webhooks' | 'failed', readonly string[]>> {
  const webhooks: string[] = [];
  const failed: string[] = [];
  const reply = await fetchList(session, { operation: 'list', query: CONSISTENT }, {});
  const texts = partsOf(reply.text);
  for (const [index, { name, webhook_secret: secret, modified_index: version }] of itemsOf(reply).entries()) {
    if (typeof secret !== 'string' || secret === '' || secretNamesIn(secret).length > 0) continue;
    // Edit the text, because parsing rounds large numbers.
    const fields = new Map(membersOf(texts[index] ?? '{}')).set(
      'webhook_secret',
      `"${randomBytes(24).toString('hex')}"`,
    );
    const body = `{${[...fields].map(([field, value]) => `${JSON.stringify(field)}:${value}`).join()}}`;
    try {
      await session.ask({ operation: 'put', body, ifMatch: `"${version}"` }, name);
      webhooks.push(name);
    } catch (error) {
      // For example, only the revoked agents had its executor.
      if (!(error instanceof CodedError && isRequestError(error))) throw error;
      session.warn(`job ${name} cannot be saved: ${error.message}`);
      failed.push(name);
    }
  }
  return { webhooks, failed };
}

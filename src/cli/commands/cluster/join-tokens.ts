/** The `carillon join-token` command group. */
import type { Command } from 'commander';
import { joinInstructions } from '../../../base/text/join-command.ts';
import { pairs } from '../common/name-values.ts';
import { relativeTime, table } from '../common/output.ts';
import {
  answerOf,
  type ClientFlags,
  cellText,
  clientGroup,
  collect,
  itemsOf,
  requestAction,
  sessionAction,
} from '../common/session.ts';
import type { Reply } from '../common/typed-calls.ts';

interface CreateFlags extends ClientFlags {
  readonly tag?: readonly string[];
  readonly anyTags?: boolean;
  readonly expires?: string;
  readonly uses?: string;
  readonly ephemeral?: boolean;
  readonly maxOffline?: string;
  readonly description?: string;
}

export function joinTokenCommands(): Command {
  const group = clientGroup('join-token', 'create, list and revoke join tokens for agents');
  const create = group
    .command('create')
    .description('create a join token and print it; it cannot be shown again')
    .option('--tag <name=value>', 'a tag of the agents that join with it (repeatable; default: none)', collect)
    .option('--any-tags', 'let agents choose their own tags')
    .option('--expires <time>', 'expiry, such as 30m, 7d or 2027-12-24T18:00:00Z, or never (default: 1h)')
    .option('--uses <count>', 'how many agents may join with it, or unlimited (default: 1)')
    .option(
      '--ephemeral',
      'for autoscaling: identities of offline agents expire, and replacements take over their names',
    )
    .option('--max-offline <duration>', 'with --ephemeral: how long until an offline agent expires (default: 10m)')
    .option('--description <text>', 'what it is for')
    .addHelpText(
      'after',
      '\nExamples:\n  carillon join-token create --tag role=web --uses 3\n  carillon join-token create --ephemeral --uses unlimited --expires never',
    );
  sessionAction<CreateFlags>(create, async ({ ask, print, note, isJson }, flags) => {
    const { tag, anyTags, expires, uses, description, ephemeral, maxOffline } = flags;
    const limits = { expires, uses, ephemeral, max_offline: maxOffline };
    const body = JSON.stringify({ tags: tag && pairs('--tag', tag), any_tags: anyTags, ...limits, description });
    const reply = await ask({ operation: 'join-token-create', body });
    const made = answerOf(reply);
    const { advice, command } = joinInstructions(made);
    print(`${isJson ? reply.text : made.token}\n`);
    note(`this token cannot be shown again. ${advice}:\n  ${command}`);
    return 0;
  });
  requestAction(
    group.command('list').description('list join tokens, including used and expired ones'),
    () => ({ operation: 'join-token-list' }),
    tokensText,
  );
  requestAction(
    group
      .command('revoke')
      .description('revoke a join token; agents that have joined with it stay')
      .argument('<id>', 'token ID, as shown by carillon join-token list'),
    (_flags, id) => ({ operation: 'join-token-revoke', id }),
    () => 'the join token is revoked\n',
  );
  return group;
}

function tokensText(reply: Reply<'join-token-list'>): string {
  const nowMs = Date.now();
  const rows = itemsOf(reply).map((token) => [
    cellText(token.id),
    token.is_old_key === true ? 'expired (earlier key)' : cellText(token.state),
    `${cellText(token.uses)}/${cellText(token.max_uses ?? 'unlimited')}`,
    token.expires_at === null ? 'never' : relativeTime(token.expires_at, nowMs),
    grantedTagsText(token.tags),
    cellText(token.by),
    cellText(token.description),
    identityKindText(token.max_offline),
  ]);
  return table(
    ['ID', 'STATE', 'USES', 'EXPIRES', 'TAGS', 'CREATED BY', 'DESCRIPTION', 'IDENTITIES'],
    rows,
    'there are no join tokens',
  );
}

export function identityKindText(maxOffline: string | undefined): string {
  return maxOffline === undefined ? 'permanent' : `ephemeral (${cellText(maxOffline)})`;
}

export function grantedTagsText(tags: unknown): string {
  if (tags === null) return 'any';
  const shown = Object.entries(Object(tags)).map(([name, value]) => `${name}=${String(value)}`);
  return cellText(shown.join(' '));
}

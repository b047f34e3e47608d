import type { Command } from 'commander';
import type { TokenAnswer, Whoami } from '../../api/access/schemas.ts';
import { CodedError } from '../../base/errors.ts';
import { TOKEN_ROLES } from '../../jobs/role.ts';
import { pairs } from './common/name-values.ts';
import { relativeTime, table } from './common/output.ts';
import {
  answerOf,
  type ClientFlags,
  cellText,
  clientGroup,
  collect,
  itemsOf,
  requestAction,
  sessionAction,
} from './common/session.ts';
import type { Reply } from './common/typed-calls.ts';

interface CreateFlags extends ClientFlags {
  readonly role: string;
  readonly jobs?: readonly string[];
  readonly label?: readonly string[];
  readonly nodes?: readonly string[];
  readonly su?: readonly string[];
  readonly secrets?: readonly string[];
  readonly limits?: readonly string[];
  readonly subjects?: readonly string[];
  readonly maxWaiting?: string;
  readonly expires?: string;
}

const ROLE_LINES = Object.entries(TOKEN_ROLES).map(([role, meaning]) => `  ${role.padEnd(9)} ${meaning}`);

export function tokenCommands(): Command {
  const token = clientGroup('token', 'create, list and revoke API tokens');
  const create = token
    .command('create')
    .description('create a token and print it; it cannot be shown again')
    .argument('<name>', 'token name, such as the application that will use it')
    .requiredOption('--role <role>', `the token's role: ${Object.keys(TOKEN_ROLES).join(', ')}`)
    .option('--jobs <pattern>', 'restrict to jobs whose names match, such as "backup-*" (repeatable)', collect)
    .option('--label <name=value>', 'restrict to jobs with this label (repeatable)', collect)
    .option('--nodes <tag=value>', 'restrict to nodes with this tag and to jobs that target them (repeatable)', collect)
    .option(
      '--su <user>',
      'allow jobs saved with this token to run as this system user, through the su option (repeatable)',
      collect,
    )
    .option(
      '--secrets <pattern>',
      'allow jobs saved with this token to use secrets whose names match, such as "db-*" (repeatable)',
      collect,
    )
    .option(
      '--limits <pattern>',
      'restrict its jobs to concurrency limits whose names match, such as "db-*", or to "none" (repeatable; default: any)',
      collect,
    )
    .option(
      '--subjects <pattern>',
      'NATS subjects that its jobs may subscribe or publish to, such as "orders.>", or "none" (repeatable)',
      collect,
    )
    .option(
      '--max-waiting <runs>',
      'refuse to enqueue while the jobs in its scope have this many waiting or delayed runs',
    )
    .option('--expires <time>', 'expiry, such as 90d, 12h or 2027-12-24T18:00:00Z (default: never)')
    .addHelpText(
      'after',
      `\nRoles (each includes the permissions of those above it):\n${ROLE_LINES.join('\n')}\n\nExamples:\n  carillon token create deploy --role operator --label team=db --expires 90d\n  carillon token create prometheus --role metrics`,
    );
  sessionAction<CreateFlags>(create, async ({ ask, print, note, isJson }, flags, name = '') => {
    const { role, jobs, label, nodes, su, secrets, limits, subjects, maxWaiting, expires } = flags;
    if (/^read(?:-?only|er)?$/.test(role))
      throw new CodedError(
        'invalid',
        `there is no role ${role}; for a read-only token: carillon token create ${name} --role viewer`,
      );
    const maps = { labels: label && pairs('--label', label), nodes: nodes && pairs('--nodes', nodes) };
    const reply = await ask({
      operation: 'token-create',
      name,
      body: JSON.stringify({ role, jobs, su, secrets, limits, subjects, max_waiting: maxWaiting, expires, ...maps }),
    });
    print(isJson ? `${reply.text}\n` : `${cellText(answerOf(reply).token)}\n`);
    note('save this token now: it cannot be shown again. Clients read it from CARILLON_TOKEN');
    return 0;
  });
  requestAction(token.command('list').description('list tokens and their permissions'), () => LIST, tokensText);
  requestAction(
    token.command('revoke').description('revoke tokens on all servers').argument('<name...>', 'token names'),
    (_flags, name) => ({ operation: 'token-revoke', ...(name === undefined ? {} : { name }) }),
    (_reply, _session, name) => `token ${name} is revoked\n`,
  );
  return token;
}

const LIST = { operation: 'token-list' } as const;

export function whoamiCommand(): Command {
  const whoami = clientGroup('whoami', 'show your identity and permissions');
  requestAction(
    whoami,
    () => ({ operation: 'whoami' }),
    (reply) => {
      const me = answerOf(reply);
      const rows = [
        ['NAME', cellText(me.name)],
        me.sign_in === undefined ? ['TOKEN', cellText(me.token)] : ['GROUP', cellText(me.group)],
        ['ROLE', cellText(me.role)],
      ];
      const [header = [], ...rest] = [
        ...rows,
        ['ONLY', scopeText(me)],
        ['EXPIRES', relativeTime(me.expires_at, Date.now())],
      ];
      return table(header, rest, '');
    },
  );
  return whoami;
}

function tokensText(reply: Reply<'token-list'>): string {
  const nowMs = Date.now();
  const rows = itemsOf(reply).map((token) => [
    cellText(token.name),
    cellText(token.role),
    scopeText(token),
    relativeTime(token.expires_at, nowMs),
    cellText(token.by),
    cellText(token.nats_user),
  ]);
  return table(['NAME', 'ROLE', 'ONLY', 'EXPIRES', 'MADE BY', 'NATS USER'], rows, 'there are no tokens');
}

function scopeText({
  jobs,
  labels,
  nodes,
  su,
  secrets,
  limits,
  subjects,
  max_waiting: maxWaiting,
}: TokenAnswer | Whoami): string {
  const list = (word: string, items: unknown): string[] =>
    Array.isArray(items) ? items.map((item) => `${word} ${cellText(item)}`) : [];
  const map = (word: string, items: unknown): string[] =>
    Object.entries(Object(items)).map(([name, value]) => `${word} ${name}=${cellText(value)}`);
  const listOrNone = (word: string, items: unknown): string[] =>
    Array.isArray(items) && items.length === 0 ? [`${word}s none`] : list(word, items);
  const named = [
    ...list('su', su),
    ...list('secret', secrets),
    ...listOrNone('limit', limits),
    ...listOrNone('subject', subjects),
    ...(maxWaiting === undefined ? [] : [`max waiting ${cellText(maxWaiting)}`]),
  ];
  return [...list('jobs', jobs), ...map('label', labels), ...map('nodes', nodes), ...named].join(', ') || '-';
}

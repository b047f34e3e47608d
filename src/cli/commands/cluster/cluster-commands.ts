/** The `carillon cluster`, `node` and `limit` command groups. */
import { type Command, Option } from 'commander';
import type { Member } from '../../../api/cluster/schemas.ts';
import { relativeTime, table } from '../common/output.ts';
import {
  answerOf,
  type ClientFlags,
  cellText,
  clientGroup,
  definedFields,
  itemsOf,
  requestAction,
  type Session,
} from '../common/session.ts';
import type { Call, Reply } from '../common/typed-calls.ts';
import { addDiskCommand } from './disk-usage.ts';
import { grantedTagsText, identityKindText } from './join-tokens.ts';
import { addKeyCommands } from './keys.ts';
import { addServerCommands } from './membership.ts';
import { addRecoverCommand } from './recover.ts';
import { addRevokeCredentials } from './revoke-credentials.ts';

export function clusterCommands(): Command {
  const cluster = clientGroup('cluster', 'inspect the cluster and manage its servers and settings');

  requestAction(
    cluster.command('members').description('list all nodes'),
    () => ({ operation: 'members' }),
    async (reply, { client }) => {
      const members = itemsOf(reply);
      const unreachable = await unreachableServers(client, members);
      const rows = members.map((member) => [
        cellText(member.Name),
        member.is_server === true ? (member.is_leader === true ? 'leader' : 'server') : agentText(member),
        statusText(member, unreachable),
        `${cellText(member.slots_used)}/${cellText(member.slots)}`,
        tagsText(member.Tags),
        cellText(member.address),
        cellText(member.version),
      ]);
      const shown = table(['NAME', 'ROLE', 'STATUS', 'SLOTS', 'TAGS', 'ADDRESS', 'VERSION'], rows, 'no members');
      // Only a leader detects failed nodes, so without one the statuses may be stale.
      const hasLeader = members.some((member) => member.is_leader === true);
      return hasLeader ? shown : `${shown}there is no leader: the status may be out of date\n`;
    },
  );

  requestAction(
    cluster.command('leader').description('show the current leader'),
    () => ({ operation: 'leader' }),
    (reply) => {
      const leader = answerOf(reply);
      return `${cellText(leader.Name)} ${cellText(leader.address)}\n`;
    },
  );
  addDiskCommand(cluster);
  addSetCommand(cluster);
  addServerCommands(cluster);
  addRecoverCommand(cluster);
  addKeyCommands(cluster);
  addRevokeCredentials(cluster);
  return cluster;
}

const STATUS_MS = 2_000;

/** Returns the IDs of unreachable servers. The member list still shows them as alive until a timeout expires. */
async function unreachableServers(client: Session['client'], members: readonly Member[]): Promise<readonly string[]> {
  if (!members.some((member) => member.is_server === true && member.is_leader !== true)) return [];
  // The status request can fail during an election; show the list anyway.
  const reply = await client.call({ operation: 'cluster', timeoutMs: STATUS_MS }).catch(() => undefined);
  if (reply?.status !== 200) return [];
  const { servers } = answerOf(reply);
  return servers.filter(({ alive }) => alive === false).map(({ node }) => node);
}

function agentText({ credential }: Member): string {
  return credential === 'identity' || credential === 'revoked' ? `agent (${credential})` : 'agent';
}

function statusText(
  { id, statusText: status, is_drained: isDrained, stalled, disk_full: isDiskFull }: Member,
  unreachable: readonly string[],
): string {
  const shown =
    status === 'alive' && unreachable.includes(id) ? 'unreachable' : cellText(stalled === true ? 'stalled' : status);
  return `${shown}${isDrained === true ? ', drained' : ''}${isDiskFull === true ? ', disk full' : ''}`;
}

/** Omits the tags that have their own columns. */
function tagsText(tags: unknown): string {
  if (tags === null || typeof tags !== 'object') return '-';
  const shown = Object.entries(tags).filter(([key]) => key !== 'server' && key !== 'version');
  return cellText(shown.map(([key, value]) => `${key}=${String(value)}`).join(' '));
}

export function limitCommands(): Command {
  const limit = clientGroup('limit', 'manage concurrency and rate limits shared between jobs');
  requestAction(
    limit
      .command('set')
      .description('create or update a limit; jobs refer to it with --limit')
      .argument('<name>', 'limit name, such as db-prod')
      .argument(
        '[units]',
        'capacity: how many units running jobs may hold at once; 0 keeps all jobs with this limit from starting',
      )
      .option(
        '--rate <count/time>',
        'maximum number of units that starting attempts may take per period: 100/minute, 5/second, 10/30s, or none',
      ),
    ({ rate }: ClientFlags & { readonly rate?: string }, name, units) => ({
      operation: 'limit-set',
      name,
      query: definedFields({ units, rate }),
    }),
    limitsText,
  );
  requestAction(
    limit.command('list').description('list limits and their usage'),
    () => ({ operation: 'limits' }),
    limitsText,
  );
  requestAction(
    limit
      .command('delete')
      .description('delete a limit that is not in use; jobs that refer to it then run without it')
      .argument('<name>', 'limit name'),
    (_flags, name) => ({ operation: 'limit-delete', name }),
    limitsText,
  );
  return limit;
}

function limitsText(reply: Reply<'limits' | 'limit-set' | 'limit-delete'>): string {
  const rows = itemsOf(reply).map(({ name, units, used, rate }) => [name, units, used, rate].map(cellText));
  return rows.length === 0 ? 'there are no limits\n' : table(['NAME', 'UNITS', 'USED', 'RATE'], rows, '');
}

export function nodeAdminCommands(): Command {
  const node = clientGroup('node', 'list, drain, undrain and revoke nodes');
  requestAction(
    node.command('list').description('list nodes with their executors and tags'),
    () => ({ operation: 'members' }),
    async (reply, { client }) => {
      const members = itemsOf(reply);
      const unreachable = await unreachableServers(client, members);
      const rows = members.map((member) => [
        cellText(member.Name),
        statusText(member, unreachable),
        member.executors?.join(' ') ?? '-',
        tagsText(member.Tags),
      ]);
      return table(['NAME', 'STATUS', 'EXECUTORS', 'TAGS'], rows, 'no nodes');
    },
  );
  requestAction(
    node
      .command('drain')
      .description('stop assigning work to a node until it is undrained, even across restarts; running jobs continue')
      .argument('<node>', 'node name, as shown by carillon cluster members'),
    (_flags, name) => ({ operation: 'node-drain', name }),
    (reply) => `${nameIn(reply)} takes no new work: ${runningText(reply)}`,
  );
  requestAction(
    node.command('undrain').description('resume assigning work to a node').argument('<node>', 'node name'),
    (_flags, name) => ({ operation: 'node-undrain', name }),
    (reply) => `${nameIn(reply)} takes work\n`,
  );
  requestAction(
    node.command('identities').description('list the agents that joined with a join token'),
    () => ({ operation: 'node-identities' }),
    identitiesText,
  );
  requestAction(
    node
      .command('revoke')
      .description(
        'revoke the identity of an agent, which disconnects it; to return, it needs a join token and an empty data directory',
      )
      .argument('<node>', 'agent name or node ID, as shown by carillon node identities'),
    (_flags, name) => ({ operation: 'node-revoke', name }),
    (reply) => `agent ${cellText(answerOf(reply).name)} is revoked\n`,
  );
  return node;
}

function identitiesText(reply: Reply<'node-identities'>): string {
  const nowMs = Date.now();
  const rows = itemsOf(reply).map((agent) => [
    cellText(agent.name),
    cellText(agent.node),
    grantedTagsText(agent.tags),
    relativeTime(agent.joined_at, nowMs),
    cellText(agent.join_token),
    agent.is_online === true ? 'online' : relativeTime(agent.last_seen_at, nowMs),
    identityKindText(agent.max_offline),
  ]);
  return table(['NAME', 'ID', 'TAGS', 'JOINED', 'JOIN TOKEN', 'LAST SEEN', 'KIND'], rows, 'no agent has an identity');
}

function nameIn(reply: Reply<'node-drain' | 'node-undrain'>): string {
  return cellText(answerOf(reply).Name);
}

function runningText(reply: Reply<'node-drain'>): string {
  const { running } = answerOf(reply);
  if (running.length === 0) return 'nothing runs there\n';
  const rows = running.map((execution) => [execution.job_name, execution.started_at, execution.run].map(cellText));
  return `${running.length} still run there\n${table(['JOB', 'SINCE', 'RUN'], rows, '')}`;
}

interface SetFlags extends ClientFlags {
  readonly defaults?: string;
  readonly defaultZone?: string;
  readonly defaultTargets?: string;
  readonly keepFires?: string;
  readonly keepAudit?: string;
}

function addSetCommand(cluster: Command): void {
  const set = cluster
    .command('set')
    .description('change cluster settings, or show them if no flag is given')
    .addOption(new Option('--defaults <year>').hideHelp())
    .option('--default-zone <zone>', 'default time zone for jobs; existing jobs keep theirs until they are saved again')
    .option('--default-targets <n>', 'default number of nodes that a job runs on, or all')
    .option('--keep-fires <duration>', 'retention of schedule outcomes, such as 400d')
    .option('--keep-audit <duration>', 'retention of the audit log, such as 90d')
    .addHelpText(
      'after',
      '\nExamples:\n  carillon cluster set --default-zone Europe/Berlin\n  carillon cluster set --default-targets all',
    );
  requestAction(
    set,
    ({ defaults, defaultZone, defaultTargets, keepFires, keepAudit }: SetFlags): Call<'settings' | 'settings-set'> => {
      const query = definedFields({
        defaults,
        default_zone: defaultZone,
        default_targets: defaultTargets,
        keep_fires: keepFires,
        keep_audit: keepAudit,
      });
      return Object.keys(query).length === 0 ? { operation: 'settings' } : { operation: 'settings-set', query };
    },
    settingsText,
  );
}

function settingsText(reply: Reply<'settings' | 'settings-set'>): string {
  const { defaults: _defaults, default_targets_explicit: _isExplicit, ...shown } = answerOf(reply);
  const rows = Object.entries(shown).map(([name, value]) => [name.replaceAll('_', '-'), cellText(value)]);
  return table(['SETTING', 'VALUE'], rows, '');
}

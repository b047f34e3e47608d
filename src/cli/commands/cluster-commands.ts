/** `carillon cluster`, `carillon node` and `carillon limit`. */
import type { Command } from 'commander';
import { type Client, type ClientReply, parseItems, parseReply } from '../../client/client.ts';
import { asks, type ClientFlags, clientGroup, given, textOf } from './client-command.ts';
import { addKeyCommands } from './cluster-key.ts';
import { addRecoverCommand } from './cluster-recover.ts';
import { addServerCommands } from './cluster-servers.ts';
import { table } from './output.ts';

export function clusterCommands(): Command {
  const cluster = clientGroup('cluster', 'look at the nodes of the cluster, change its servers');

  asks(
    cluster.command('members').description('list all nodes'),
    () => ({ operation: 'members' }),
    async (reply, { client }) => {
      const members = parseItems(reply);
      const unheard = await unheardServers(client, members);
      const rows = members.map((member) => [
        textOf(member['Name']),
        member['is_server'] === true ? (member['is_leader'] === true ? 'leader' : 'server') : 'agent',
        statusText(member, unheard),
        `${textOf(member['slots_used'])}/${textOf(member['slots'])}`,
        tagsText(member['Tags']),
        textOf(member['address']),
        textOf(member['version']),
      ]);
      const shown = table(['NAME', 'ROLE', 'STATUS', 'SLOTS', 'TAGS', 'ADDRESS', 'VERSION'], rows, 'no members');
      // Only a leader detects failed nodes.
      const isLed = members.some((member) => member['is_leader'] === true);
      return isLed ? shown : `${shown}no server leads: the status is what the last leader knew\n`;
    },
  );

  asks(
    cluster.command('leader').description('say which server leads'),
    () => ({ operation: 'leader' }),
    (reply) => {
      const leader = parseReply(reply);
      return `${textOf(leader['Name'])} ${textOf(leader['address'])}\n`;
    },
  );
  addSetCommand(cluster);
  addServerCommands(cluster);
  addRecoverCommand(cluster);
  addKeyCommands(cluster);
  return cluster;
}

type Fields = Readonly<Record<string, unknown>>;

const STATUS_MS = 2_000;

/** Returns the IDs of unreachable servers. The member list shows them as alive until their session expires. */
async function unheardServers(client: Client, members: readonly Fields[]): Promise<readonly unknown[]> {
  if (!members.some((member) => member['is_server'] === true && member['is_leader'] !== true)) return [];
  // The status request can fail during an election; show the list anyway.
  const reply = await client.call({ operation: 'cluster', timeoutMs: STATUS_MS }).catch(() => undefined);
  if (reply?.status !== 200) return [];
  const servers = parseReply(reply)['servers'] as readonly Fields[];
  return servers.filter(({ alive }) => alive === false).map(({ node }) => node);
}

function statusText({ id, statusText: status, is_drained: isDrained }: Fields, unheard: readonly unknown[]): string {
  const shown = status === 'alive' && unheard.includes(id) ? 'not heard' : textOf(status);
  return `${shown}${isDrained === true ? ', drained' : ''}`;
}

/** Omits the tags that have their own columns. */
function tagsText(tags: unknown): string {
  if (tags === null || typeof tags !== 'object') return '-';
  const shown = Object.entries(tags).filter(([key]) => key !== 'server' && key !== 'version');
  return textOf(shown.map(([key, value]) => `${key}=${String(value)}`).join(' '));
}

/** `carillon limit`: concurrency and rate limits shared between jobs. */
export function limitCommands(): Command {
  const limit = clientGroup('limit', 'what jobs share: how much there is of it, and how much is taken');
  asks(
    limit
      .command('set')
      .description('make a limit, or change what you name of it; jobs name it by --limit')
      .argument('<name>', 'such as db-prod')
      .argument('[units]', 'how much running jobs may take together; 0 holds all of them back')
      .option(
        '--rate <count/time>',
        'how much their attempts may take anew in a time: 100/minute, 5/second, 10/30s; none',
      ),
    ({ rate }: ClientFlags & { readonly rate?: string }, name, units) => ({
      operation: 'limit-set',
      name,
      query: given({ units, rate }),
    }),
    limitsText,
  );
  asks(limit.command('list').description('show all limits'), () => ({ operation: 'limits' }), limitsText);
  asks(
    limit
      .command('delete')
      .description('delete a limit that nothing takes now; jobs that name it run without')
      .argument('<name>', 'name of the limit'),
    (_flags, name) => ({ operation: 'limit-delete', name }),
    limitsText,
  );
  return limit;
}

function limitsText(reply: ClientReply): string {
  const rows = parseItems(reply).map((limit) => ['name', 'units', 'used', 'rate'].map((field) => textOf(limit[field])));
  return rows.length === 0 ? 'there are no limits\n' : table(['NAME', 'UNITS', 'USED', 'RATE'], rows, '');
}

/** `carillon node list`, `drain` and `undrain`. */
export function operatorCommands(): Command {
  const node = clientGroup('node', 'what each node can do; keep new work from a node, let it take work again');
  asks(
    node.command('list').description('list all nodes with their executors: a node gets only jobs of these'),
    () => ({ operation: 'members' }),
    async (reply, { client }) => {
      const members = parseItems(reply);
      const unheard = await unheardServers(client, members);
      const rows = members.map((member) => [
        textOf(member['Name']),
        statusText(member, unheard),
        executorsText(member['executors']),
      ]);
      return table(['NAME', 'STATUS', 'EXECUTORS'], rows, 'no nodes');
    },
  );
  asks(
    node
      .command('drain')
      .description('give a node no new work, also after it was started again, until undrain; what runs there goes on')
      .argument('<node>', 'name of the node, as carillon cluster members shows it'),
    (_flags, name) => ({ operation: 'node-drain', name }),
    (reply) => `${nameIn(reply)} takes no new work: ${runningText(reply)}`,
  );
  asks(
    node.command('undrain').description('let a node take work again').argument('<node>', 'name of the node'),
    (_flags, name) => ({ operation: 'node-undrain', name }),
    (reply) => `${nameIn(reply)} takes work\n`,
  );
  return node;
}

/** Older servers do not report executors. */
function executorsText(executors: unknown): string {
  return Array.isArray(executors) ? executors.join(' ') : '-';
}

function nameIn(reply: ClientReply): string {
  return textOf(parseReply(reply)['Name']);
}

function runningText(reply: ClientReply): string {
  const running = parseReply(reply)['running'] as readonly Readonly<Record<string, unknown>>[];
  if (running.length === 0) return 'nothing runs there\n';
  const rows = running.map((execution) => ['job_name', 'started_at', 'run'].map((field) => textOf(execution[field])));
  return `${running.length} still run there\n${table(['JOB', 'SINCE', 'RUN'], rows, '')}`;
}

interface SetFlags extends ClientFlags {
  readonly defaultZone?: string;
  readonly defaultTargets?: string;
  readonly keepFires?: string;
  readonly keepAudit?: string;
}

function addSetCommand(cluster: Command): void {
  const set = cluster
    .command('set')
    .description('change settings of the whole cluster; without flags show them')
    .option(
      '--default-zone <zone>',
      'zone of jobs that name none; jobs that are there keep theirs until they are put again',
    )
    .option('--default-targets <n>', 'all, or on how many nodes a job runs that does not say')
    .option('--keep-fires <duration>', 'how long outcomes of nominal times are kept, such as 400d')
    .option('--keep-audit <duration>', 'how long it is kept who did what, such as 90d')
    .addHelpText('after', '\nExample:\n  carillon cluster set --default-zone Europe/Berlin');
  asks<SetFlags>(
    set,
    ({ defaultZone, defaultTargets, keepFires, keepAudit }) => {
      const query = given({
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

function settingsText(reply: ClientReply): string {
  const rows = Object.entries(parseReply(reply)).map(([name, value]) => [name.replaceAll('_', '-'), textOf(value)]);
  return table(['SETTING', 'VALUE'], rows, '');
}

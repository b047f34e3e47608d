/** `carillon migrate`: brings the data directory of a stopped server from an older release to one that this version opens. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Command, Option } from 'commander';
import { CodedError } from '../../../base/errors.ts';
import type { Outcome } from '../../../migrations/migrate-directory.ts';
import { createReporter, fail } from '../common/session.ts';
import { printOut } from '../common/terminal.ts';

interface MigrateFlags {
  readonly dataDir?: string;
  readonly position?: boolean;
  readonly follow?: string;
  readonly json?: boolean;
}

export function migrateCommand(): Command {
  return new Command('migrate')
    .description('migrate the data directory of a stopped server that last ran version 0.16 or older')
    .argument('[positions...]', 'for a cluster: the positions of its servers, at least of a majority of the voters')
    .option('--data-dir <dir>', 'data directory of the server')
    .addOption(
      new Option('--position', "print this server's position in the log, and change nothing").conflicts('follow'),
    )
    .option('--follow <token>', "replace this server's log and state with those of the migrated server")
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      `
A single server migrates by itself when it starts, and agents need no migration. A cluster can
upgrade to version 0.17 first, without downtime. Otherwise, stop all its servers, and:
  1. print the position of each server;
  2. pass the positions to the server with the highest term, and then index (any other refuses);
  3. on each other server, run the --follow command that step 2 prints;
  4. start the servers with this version, and then restart the agents with it.

Waiting and running runs are kept. Older versions cannot open a migrated directory. After a crash
or a full disk, run the command again. Exits with status 125 if the migration is refused or fails.

Examples:
  carillon migrate --data-dir /var/lib/carillon --position
  carillon migrate --data-dir /var/lib/carillon s2:4:1022:3fa9c1d2e07b41 s3:4:1019:b04e77a15c9d02`,
    )
    .action(async (positions: readonly string[], flags: MigrateFlags) => {
      try {
        printOut(await migrate(positions, flags));
      } catch (error) {
        fail(error, flags);
      }
    });
}

async function migrate(positions: readonly string[], flags: MigrateFlags): Promise<string> {
  const { dataDir, position = false, follow, json = false } = flags;
  if (dataDir === undefined)
    throw new CodedError('invalid', '--data-dir is required: specify the data directory of the server');
  if (!existsSync(join(dataDir, 'node.json')))
    throw new CodedError('invalid', `--data-dir ${dataDir}: not a data directory, since it has no node.json`);
  if (positions.length > 0 && (position || follow !== undefined))
    throw new CodedError('invalid', `positions and ${position ? '--position' : '--follow'} cannot be used together`);
  const [{ findPosition, followServer, migrateServer }, { openSystemDisk }] = await Promise.all([
    import('../../../migrations/migrate-directory.ts'),
    import('../../../store/system-disk.ts'),
  ]);
  const { note, warn } = createReporter(json);
  const disk = await openSystemDisk(dataDir);
  try {
    if (position) {
      const text = await findPosition(disk);
      return `${json ? JSON.stringify({ position: text }) : text}\n`;
    }
    const options = {
      disk,
      log: { info: (message: string) => note(message), warn: (message: string) => warn(message) },
    };
    const outcome = await (follow === undefined ? migrateServer(options, positions) : followServer(options, follow));
    return json ? outcomeJson(outcome) : outcomeText(outcome, disk.label);
  } finally {
    await disk.close();
  }
}

function outcomeJson({ type, identity, followToken }: Outcome): string {
  const { clusterName: cluster, nodeName: node } = identity;
  return `${JSON.stringify({ outcome: type, cluster, node, follow: followToken })}\n`;
}

function outcomeText({ type, identity: { clusterName, nodeName }, followToken }: Outcome, directory: string): string {
  const server = `server ${nodeName} of cluster ${clusterName}`;
  if (type === 'no-data')
    return `nothing to migrate: ${directory} has no log, so it belongs to an agent or to a new server\n`;
  if (type === 'following')
    return `${server} now follows the migrated server: start it as usual, and it receives the state from there\n`;
  const done = type === 'migrated' ? `migrated ${server}` : `nothing to migrate: the data of ${server} is current`;
  if (followToken === null) return `${done}; start it as usual\n`;
  return (
    `${done}\n` +
    `1. on each other server${type === 'migrated' ? '' : ' that has not yet done so'}, run: carillon migrate --data-dir DIR --follow ${followToken}\n` +
    `2. start all servers as usual; the cluster resumes once ${nodeName} and a majority are up\n` +
    '3. once the servers are up, restart the agents with this version\n'
  );
}

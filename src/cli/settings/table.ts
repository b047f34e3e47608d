/**
 * The table of node settings, with a default for each command that accepts them. Help, reference, validation and the
 * settings type are all generated from it. An empty string means none.
 */
import { LOG_LEVELS } from '../../base/pino-log.ts';
import { unknownZone } from '../../jobs/zone-names.ts';
import { BACKUP_SETTINGS } from './backup.ts';
import { MESSAGE_SETTINGS } from './messages.ts';
import { NATS_SETTINGS } from './nats.ts';
import { clustered, everywhere, flag, type NodeCommand, type Row, type SettingsOf, served, text } from './row.ts';
import { TELEMETRY_SETTINGS } from './telemetry.ts';
import { duration, integer, oneOf, readAddress, readName, readReachableAddress, readTags } from './text.ts';

export interface HttpAddress {
  readonly host: string;
  readonly port: number;
}

/** Most jobs wait for I/O rather than for a CPU. */
export const SLOTS_PER_PROCESSOR = 16;

/** Markers for computed defaults, shown as they are in the help. */
export const PROCESSORS = `${SLOTS_PER_PROCESSOR} × processors`;
export const HOST_NAME = 'the short host name';
export const DATA_DIRECTORY = '/var/lib/carillon, or ~/.local/state/carillon for other users than root';

/** In help order. */
export const SETTINGS = {
  'node-name': {
    key: 'nodeName',
    placeholder: 'NAME',
    standards: { dev: 'dev', server: HOST_NAME, agent: HOST_NAME },
    allowed: 'lower-case letters, digits, _ and -; at most 63',
    help: 'name of this node',
    meaning:
      'name of this node; a data directory keeps the name that it was made with. The short host name must be such a name, else this setting is required',
    read: readName,
  },
  cluster: {
    key: 'cluster',
    placeholder: 'NAME',
    standards: { dev: 'dev', server: 'carillon', agent: 'carillon' },
    allowed: 'lower-case letters, digits, _ and -; at most 63',
    help: 'name of the cluster',
    meaning: 'name of the cluster; stands in the NATS subjects',
    read: readName,
  },
  'http-addr': {
    key: 'http',
    placeholder: 'HOST:PORT',
    standards: { dev: '127.0.0.1:8080', server: '127.0.0.1:8080', agent: '' },
    joined: '0.0.0.0:8080',
    allowed:
      'host:port, :port for all addresses, port 0 for a free one; other hosts than loopback need --join, --api-token-file or --insecure-no-auth',
    help: 'where HTTP listens; an agent shows only probes and metrics there',
    meaning:
      'where HTTP listens; an agent shows `/livez`, `/readyz` and `/metrics` there and nothing else. `localhost` is `127.0.0.1`. Servers with `join` listen on all addresses',
    read: readAddress,
    none: null,
  },
  'advertise-addr': {
    key: 'advertise',
    placeholder: 'HOST:PORT',
    standards: everywhere(''),
    allowed: 'host:port, for a node with HTTP',
    help: 'where others reach its HTTP, as members show it; without it where it listens, by host name if on all addresses',
    meaning:
      'where others reach its HTTP: the `address` that `carillon cluster members` shows. Without it the address where HTTP listens, with the real port; for all addresses (`0.0.0.0`, `[::]`) the host name, with `join` the address by which others reach this machine',
    read: readReachableAddress,
    none: null,
  },
  'data-dir': text(
    'dataDir',
    'DIR',
    { dev: '', server: DATA_DIRECTORY, agent: DATA_DIRECTORY },
    {
      allowed: 'a directory that can be made and written',
      help: 'where log, state and results lie; dev makes a temporary one without it',
      meaning:
        'where log, state and results lie; without it `dev` has a temporary one, which is removed at the stop. Services of systemd with a `StateDirectory` take that one',
    },
  ),
  tag: {
    key: 'tags',
    placeholder: 'K=V',
    standards: everywhere(''),
    allowed: 'key=value, any number of times',
    isRepeatable: true,
    help: 'tag of this node, repeatable',
    meaning:
      'tags of this node, beside its own `server` and `version`; in the variable separated by commas, in the file an object or a list',
    read: readTags,
  },
  slots: {
    key: 'slots',
    placeholder: 'N',
    standards: everywhere(PROCESSORS),
    allowed: '0 to 10000',
    help: 'executions at a time on this node; 0 keeps work off it',
    read: integer(0, 10_000),
  },
  'bootstrap-expect': {
    key: 'bootstrapExpect',
    placeholder: 'N',
    standards: { server: '' },
    joined: '3',
    allowed: '1 to 7',
    help: 'how many fresh servers form the cluster, this one among them; ignored once there is one',
    meaning:
      'how many fresh servers form the cluster, this one among them; all of them say the same number. Ignored once the data directory has a cluster. Without it 3 with `join`, else a fresh server waits for a cluster to join',
    read: integer(1, 7),
    none: null,
  },
  ...NATS_SETTINGS,
  'cluster-key-file': text('clusterKeyFile', 'FILE', clustered(''), {
    allowed: 'a file of at least 16 bytes, the same on all nodes',
    help: 'file that holds the key by which nodes prove that they belong to the cluster',
    meaning:
      'holds the key by which nodes prove to one another that they belong to the cluster; any bytes, a line end after them is not part of it. It also encrypts the secrets of jobs; `dev` has a key of its own for them, `secrets.key` in its data directory',
  }),
  'other-cluster-key-file': text('otherClusterKeyFile', 'FILE', clustered(''), {
    allowed: 'a file of at least 16 bytes, with --cluster-key-file',
    help: 'file that holds a second key, while the key of the cluster is changed',
    meaning:
      'holds a second key that counts beside the first while the key of the cluster is [changed](../secrets.md#change-the-cluster-key)',
  }),
  'api-token-file': text('apiTokenFile', 'FILE', everywhere(''), {
    allowed: 'a file of at least 16 visible ASCII characters',
    help: 'file that holds the token which clients need for HTTP',
    meaning:
      'holds the token that HTTP asks for; a line end after it is not part of it. Without it HTTP asks for none, with `join` for the one that `carillon cluster token` prints',
  }),
  'http-tls-cert': text('httpTlsCert', 'FILE', everywhere(''), {
    allowed: 'a PEM file, with --http-tls-key',
    help: 'certificate of this node for HTTPS',
    meaning:
      'certificate of this node, followed by those between it and its authority; with it the node speaks HTTPS. The node reads both files again when they change',
  }),
  'http-tls-key': text('httpTlsKey', 'FILE', everywhere(''), {
    allowed: 'a PEM file, with --http-tls-cert',
    help: 'key of that certificate',
  }),
  lease: {
    key: 'leaseMs',
    placeholder: 'DURATION',
    standards: clustered('5s'),
    allowed: 'a duration such as 5s, 2s to 10m, the same on all nodes',
    help: 'a node starts nothing unless it heard the leader within it',
    read: duration(2_000, 600_000),
  },
  'lease-margin': {
    key: 'leaseMarginMs',
    placeholder: 'DURATION',
    standards: { server: '2s' },
    allowed: 'a duration such as 2s, 500ms to 10m, the same on all servers',
    help: 'how much longer than the lease a silent node is waited for, before what runs there is lost',
    meaning: 'how much longer than the lease a silent node is waited for, before what runs there is recorded as lost',
    read: duration(500, 600_000),
  },
  'remove-gone-after': {
    key: 'removeGoneAfterMs',
    placeholder: 'DURATION',
    standards: { server: '0s' },
    allowed: '0s for never, or a duration such as 1h, 5s to 720h, the same on all servers',
    help: 'a server that is gone for so long is removed from the cluster, if at least 3 others vote and all are well; 0s: never',
    meaning:
      'a server that is gone for so long is removed from the cluster, if at least 3 others vote and all are well; said in the log either way',
    read: (text) => (duration(0, 0)(text) === 0 ? 0 : duration(5_000, 720 * 3_600_000)(text)),
  },
  'min-free-mib': {
    key: 'minFreeMib',
    placeholder: 'N',
    standards: everywhere('100'),
    allowed: '0 for no bound, to 100000000',
    help: 'MiB that should be free on the disk of the data directory; with less, jobs are refused, with half, none run',
    meaning:
      'MiB that should be free on the disk of the data directory. With less new jobs and runs are refused, with half of it no work starts: see [a disk that fills up](../operations.md#a-disk-that-fills-up). Free inodes count too, 1,024 of them as 100 MiB, and servers that are down as full',
    read: integer(0, 100_000_000),
  },
  ...TELEMETRY_SETTINGS,
  threads: {
    key: 'threads',
    placeholder: 'N',
    standards: served('2'),
    allowed: '1 or 2',
    help: '1 keeps all actors on the main thread, for debugging',
    meaning:
      '2: clients and work on the main thread, consensus on one of its own; 1: all on the main thread, for debugging',
    read: integer(1, 2),
  },
  'functions-dir': text('functionsDir', 'DIR', everywhere(''), {
    allowed: 'a directory',
    help: 'where modules of function jobs lie; without it there are none',
    meaning:
      'where the modules of function jobs lie; without it such jobs fail here. A changed module counts from the next run on, but not the files that it imports: restart the node, or name a link here, and move it to a new folder with each version. For HTTPS they trust the authorities of Node.js and of the machine',
  }),
  'executors-dir': text('executorsDir', 'DIR', everywhere(''), {
    allowed: 'a directory',
    help: 'where programs are described that do the work of jobs, as executors of your own',
    meaning: 'where manifests of [executors of your own](../executors.md) lie; the node reads them when it starts',
  }),
  'inherit-env': flag('inheritEnv', everywhere('false'), {
    help: 'give shell and function jobs the whole environment of the node',
    meaning: 'gives shell and function jobs the whole environment of the node, with all `CARILLON_` variables',
  }),
  'job-nice': {
    key: 'jobNice',
    placeholder: 'N',
    standards: everywhere('0'),
    allowed: '0 to 19',
    help: 'niceness of shell and function jobs: with more than 0 they leave processors to the other work of the machine',
    meaning:
      'niceness of shell and function jobs; with more than 0 they leave processors to the other work of the machine. The node itself runs at -10 where it may, as root or with `CAP_SYS_NICE`, so that no job keeps it from its beat',
    read: integer(0, 19),
  },
  'log-level': {
    key: 'logLevel',
    placeholder: 'LEVEL',
    standards: everywhere('info'),
    allowed: LOG_LEVELS.join(', '),
    isLive: true,
    help: 'least level of log lines',
    meaning: 'least level of log lines. They go to stderr, and a node waits for whoever reads them there',
    read: oneOf(LOG_LEVELS),
  },
  'default-zone': {
    key: 'defaultZone',
    placeholder: 'ZONE',
    standards: served('UTC'),
    allowed: 'an IANA time zone',
    help: 'zone of jobs that name none; of a new cluster',
    read: (text, zones) => (unknownZone(zones, text) === undefined ? text : undefined),
    why: (text, zones) => unknownZone(zones, text),
  },
  'default-targets': {
    key: 'defaultTargets',
    placeholder: 'N',
    standards: served('all'),
    allowed: 'all, or 1 to 1000',
    help: 'nodes for a job that does not say; of a new cluster',
    read: (text) => oneOf(['all'])(text) ?? integer(1, 1_000)(text),
  },
  'keep-fires': {
    key: 'keepFiresMs',
    placeholder: 'DURATION',
    standards: served('9600h'),
    allowed: 'a duration such as 9600h, at least 1h',
    help: 'how long outcomes of nominal times are kept (9600h are 400 days); of a new cluster',
    read: duration(3_600_000, Number.MAX_SAFE_INTEGER),
  },
  'drain-timeout': {
    key: 'drainMs',
    placeholder: 'DURATION',
    standards: everywhere('10s'),
    allowed: 'a duration such as 10s, at most 3h',
    help: 'how long running work may go on after the first signal',
    meaning: 'how long running work may go on after the first signal; the second signal stops at once',
    read: duration(0, 10_800_000),
  },
  'survive-restarts': flag('surviveRestarts', clustered('false'), {
    help: 'shell jobs go on while this node is started again, after SIGTERM or a crash',
    meaning:
      'shell jobs go on while the node is started again within `restart-timeout`, after SIGTERM or a crash. See [jobs that outlive a restart](../operations.md#jobs-that-outlive-a-restart)',
  }),
  'restart-timeout': {
    key: 'restartMs',
    placeholder: 'DURATION',
    standards: clustered('5m'),
    allowed: 'a duration such as 5m, 1s to 1d',
    help: 'with --survive-restarts: how long shell jobs go on without their node',
    meaning:
      'with `survive-restarts`: how long shell jobs go on without their node. Then they are ended, and `lost` after a minute at the earliest',
    read: duration(1_000, 86_400_000),
  },
  'insecure-no-auth': flag('insecureNoAuth', everywhere('false'), {
    help: 'listen on, and use a NATS on, other addresses than loopback without token, credentials and cluster key',
    meaning:
      'lets HTTP listen on other addresses than loopback without a token, also with `join`, and lets the node use a NATS elsewhere without credentials and cluster key',
  }),
  ...BACKUP_SETTINGS,
  ...MESSAGE_SETTINGS,
} as const satisfies Record<string, Row>;

/** Settings that the running command does not accept have another command's default. */
export type NodeSettings = SettingsOf<typeof SETTINGS> & {
  /** The names of the settings that were set explicitly. */
  readonly given: ReadonlySet<string>;
};
export type SettingRow = Row & { readonly key: Exclude<keyof NodeSettings, 'given'> };

export type SettingName = keyof typeof SETTINGS;

export function variableOf(name: string): string {
  return `CARILLON_${name.toUpperCase().replaceAll('-', '_')}`;
}

/** Returns the settings that a command accepts, each with its default. */
export function settingsFor(node: NodeCommand): readonly (readonly [SettingName, SettingRow, string])[] {
  return (Object.entries(SETTINGS) as [SettingName, SettingRow][]).flatMap(([name, row]) => {
    const standard = row.standards[node];
    return standard === undefined ? [] : [[name, row, standard] as const];
  });
}

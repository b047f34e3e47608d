/**
 * The table of node settings, with a default for each command that accepts them. Help, reference, validation and the
 * settings type are all generated from it. An empty string means none.
 */

import { LOG_FORMATS, LOG_LEVELS } from '../../base/log/pino-log.ts';
import { DEFAULTS_SYNTAX, parseDefaults } from '../../jobs/fields/defaults-field.ts';
import { unknownZone } from '../../jobs/schedule/time/zone-names.ts';
import { BACKUP_SETTINGS } from './backup.ts';
import {
  flag,
  forAllNodes,
  forClusterNodes,
  forServers,
  type NodeCommand,
  type SettingDefinition,
  type SettingsOf,
  text,
} from './definition.ts';
import { LEVEL_HOLD } from './level-hold.ts';
import { NATS_SETTINGS } from './nats.ts';
import { NOTIFICATION_SETTINGS } from './notifications.ts';
import {
  duration,
  integer,
  oneOf,
  readAddress,
  readBoolean,
  readName,
  readReachableAddress,
  readTags,
} from './parsers.ts';
import { PROXY_SETTINGS } from './proxy.ts';
import { TELEMETRY_SETTINGS } from './telemetry.ts';

export interface HttpAddress {
  readonly host: string;
  readonly port: number;
}

/** Most jobs wait for I/O rather than for a CPU. */
export const SLOTS_PER_CPU = 16;

/** Markers for defaults computed at start-up. The help shows their text, and compatibility tests compare it. */
export const PROCESSORS = `${SLOTS_PER_CPU} × processors`;
export const HOST_NAME = 'the short host name';
export const DATA_DIRECTORY = '/var/lib/carillon, or ~/.local/state/carillon for other users than root';

export const SETTINGS = {
  'node-name': {
    key: 'nodeName',
    placeholder: 'NAME',
    standards: { dev: 'dev', server: HOST_NAME, agent: HOST_NAME },
    allowed: 'lower-case letters, digits, _ and -; at most 63',
    help: 'name of this node',
    meaning:
      'name of this node. A data directory keeps the name it was created with. Required if the short host name is not a valid node name',
    read: readName,
  },
  cluster: {
    key: 'cluster',
    placeholder: 'NAME',
    standards: { dev: 'dev', server: 'carillon', agent: 'carillon' },
    allowed: 'lower-case letters, digits, _ and -; at most 63',
    help: 'cluster name',
    meaning: 'cluster name, used in NATS subjects',
    read: readName,
  },
  'http-addr': {
    key: 'http',
    placeholder: 'HOST:PORT',
    standards: { dev: '127.0.0.1:8080', server: '127.0.0.1:8080', agent: '' },
    joined: ':8080',
    allowed:
      'host:port, :port for all addresses, port 0 for a free one; non-loopback hosts need --join, --api-token-file or --insecure-no-auth',
    help: 'HTTP listen address; agents serve only probes and metrics',
    meaning:
      'HTTP listen address. Agents serve only `/livez`, `/readyz` and `/metrics`. `localhost` means `127.0.0.1`. Servers with `join` listen on all IPv4 and IPv6 addresses by default, or only on IPv4 with `insecure-no-auth`',
    read: readAddress,
    none: null,
  },
  'advertise-addr': {
    key: 'advertise',
    placeholder: 'HOST:PORT',
    standards: forAllNodes(''),
    allowed: 'host:port, for a node with HTTP',
    help: 'HTTP address to advertise in the member list; defaults to the listen address, or the host name if listening on all interfaces',
    meaning:
      'HTTP address to advertise, shown as `address` by `carillon cluster members`. Defaults to the listen address with the actual port. A wildcard (`0.0.0.0`, `[::]`) is replaced by the host name or, with `join`, by the address at which other nodes reach this machine',
    read: readReachableAddress,
    none: null,
  },
  'data-dir': text(
    'dataDir',
    'DIR',
    { dev: '', server: DATA_DIRECTORY, agent: DATA_DIRECTORY },
    {
      allowed: 'a writable directory, or a path where one can be created',
      help: 'directory for the log, state and results; dev uses a temporary one by default',
      meaning:
        'directory for the log, state and results. By default `dev` uses a temporary one and removes it on exit. A systemd service uses its `StateDirectory`, if set',
    },
  ),
  tag: {
    key: 'tags',
    placeholder: 'K=V',
    standards: forAllNodes(''),
    allowed: 'key=value, any number of times',
    isRepeatable: true,
    help: 'node tag (repeatable)',
    meaning:
      'node tags, in addition to the built-in `server` and `version`; comma-separated in the environment variable, an object or a list in the settings file',
    read: readTags,
  },
  slots: {
    key: 'slots',
    placeholder: 'N',
    standards: forAllNodes(PROCESSORS),
    allowed: '0 to 10000',
    help: 'maximum number of concurrent attempts on this node; 0 runs no jobs',
    read: integer(0, 10_000),
  },
  'bootstrap-expect': {
    key: 'bootstrapExpect',
    placeholder: 'N',
    standards: { server: '' },
    joined: '3',
    allowed: '1 to 7',
    help: 'number of servers that form a new cluster, including this one; ignored once the cluster exists',
    meaning:
      'number of servers that form a new cluster, including this one; use the same value on all of them. Ignored once the data directory has a cluster. Defaults to 3 with `join`; otherwise a new server waits to be added to a cluster',
    read: integer(1, 7),
    none: null,
  },
  ...NATS_SETTINGS,
  'cluster-key-file': text('clusterKeyFile', 'FILE', forClusterNodes(''), {
    allowed: 'a file of at least 16 bytes, the same on all nodes',
    help: 'file containing the cluster key, with which nodes authenticate each other',
    meaning:
      'file containing the cluster key, with which nodes authenticate each other. It may be any bytes; a trailing newline is ignored. The key also encrypts job secrets; `dev` uses `secrets.key` in its data directory for that',
  }),
  'other-cluster-key-file': text('otherClusterKeyFile', 'FILE', forClusterNodes(''), {
    allowed: 'a file of at least 16 bytes, with --cluster-key-file',
    help: 'file containing a second cluster key to accept during key rotation',
    meaning: 'file containing a second cluster key to accept during [key rotation](../secrets.md#cluster-key-rotation)',
  }),
  'api-token-file': text('apiTokenFile', 'FILE', forAllNodes(''), {
    allowed: 'a file of at least 16 visible ASCII characters',
    help: 'file containing the API token that HTTP clients must send',
    meaning:
      'file containing the API token that HTTP clients must send; a trailing newline is ignored. If unset, HTTP requires no token, except with `join`, where it requires the one that `carillon cluster token` prints',
  }),
  'sso-file': text('ssoFile', 'FILE', forServers(''), {
    allowed: 'a JSON file, with --api-token-file or --join',
    help: 'file that configures single sign-on: an OpenID Connect provider or a trusted proxy, and the roles of groups',
    meaning:
      'file that configures [single sign-on](../access.md#single-sign-on-sso): an OpenID Connect provider or a trusted proxy, and the roles of groups. Its content is reloaded on SIGHUP',
  }),
  'http-tls-cert': text('httpTlsCert', 'FILE', forAllNodes(''), {
    allowed: 'a PEM file, with --http-tls-key',
    help: 'TLS certificate; enables HTTPS',
    meaning:
      'TLS certificate, followed by any intermediate certificates; enables HTTPS. The certificate and key are reloaded when their files change',
  }),
  'http-tls-key': text('httpTlsKey', 'FILE', forAllNodes(''), {
    allowed: 'a PEM file, with --http-tls-cert',
    help: 'private key for --http-tls-cert',
  }),
  lease: {
    key: 'leaseMs',
    placeholder: 'DURATION',
    standards: forClusterNodes('5s'),
    allowed: 'a duration such as 5s, 2s to 10m, the same on all nodes',
    help: 'how long a node may keep starting jobs after its last contact with the leader',
    read: duration(2_000, 600_000),
  },
  'lease-margin': {
    key: 'leaseMarginMs',
    placeholder: 'DURATION',
    standards: { server: '2s' },
    allowed: 'a duration such as 2s, 500ms to 10m, the same on all servers',
    help: 'extra time after the lease before the attempts on an unreachable node are marked lost',
    read: duration(500, 600_000),
  },
  'remove-gone-after': {
    key: 'removeGoneAfterMs',
    placeholder: 'DURATION',
    standards: { server: '0s' },
    allowed: '0s for never, or a duration such as 1h, 5s to 720h, the same on all servers',
    help: 'remove a server that has been unreachable this long, if at least 3 other voters remain and all are healthy; 0s disables this',
    meaning:
      'remove a server that has been unreachable this long, if at least 3 other voters remain and all are healthy; the decision is logged either way',
    read: (text) => (duration(0, 0)(text) === 0 ? 0 : duration(5_000, 720 * 3_600_000)(text)),
  },
  'hold-feature-level': LEVEL_HOLD,
  'min-free-mib': {
    key: 'minFreeMib',
    placeholder: 'N',
    standards: forAllNodes('100'),
    allowed: '0 (no minimum) to 100000000',
    help: 'minimum free disk space for the data directory, in MiB; below it new jobs are rejected, below half of it no job starts',
    meaning:
      'minimum free disk space for the data directory, in MiB. Below it new jobs and runs are rejected, and below half of it no job starts: see [low disk space](../operations.md#low-disk-space). Free inodes are checked too (1,024 count as 100 MiB), and a server that is down counts as full',
    read: integer(0, 100_000_000),
  },
  ...TELEMETRY_SETTINGS,
  threads: {
    key: 'threads',
    placeholder: 'N',
    standards: forServers('2'),
    allowed: '1 or 2',
    help: 'set to 1 to run everything on the main thread, for debugging',
    meaning: '2 runs consensus on its own thread; 1 runs everything on the main thread, for debugging',
    read: integer(1, 2),
  },
  'functions-dir': text('functionsDir', 'DIR', forAllNodes(''), {
    allowed: 'a directory',
    help: 'directory with the modules for function jobs; required to run them',
    meaning:
      'directory with the modules for function jobs; without it, they fail on this node. A changed module takes effect on the next run, but the files it imports do not: restart the node, or use a symlink and point it to a new directory for each version. For HTTPS, functions trust the CAs of Node.js and of the system',
  }),
  'executors-dir': text('executorsDir', 'DIR', forAllNodes(''), {
    allowed: 'a directory',
    help: 'directory with the manifests of custom executors',
    meaning: 'directory with the manifests of [custom executors](../executors.md), read at start-up',
  }),
  'inherit-env': flag('inheritEnv', forAllNodes('false'), {
    help: "pass the node's entire environment to shell and function jobs",
    meaning: "pass the node's entire environment to shell and function jobs, including all `CARILLON_` variables",
  }),
  'job-dir': text('jobDir', 'DIR', forAllNodes(''), {
    allowed: 'an existing directory',
    help: "working directory of shell jobs; defaults to the node's own",
    meaning:
      "working directory of shell jobs, and the base of a relative `cwd`. Defaults to the node's working directory, which is `/` under systemd",
  }),
  'job-user': text('jobUser', 'USER', forAllNodes(''), {
    allowed: "a user other than root, or the node's own",
    help: "run jobs as this user, who cannot read the node's keys and data",
    meaning:
      "run jobs as this user, who cannot read the node's keys and data: see [job isolation](../job-isolation.md). The node needs `CAP_SETUID`, `CAP_SETGID` and `CAP_KILL`. The node's own user means no isolation, and that all operators are trusted",
  }),
  'su-users': {
    key: 'suUsers',
    placeholder: 'USERS',
    standards: forAllNodes(''),
    allowed: 'user or user:group, comma-separated',
    isRepeatable: true,
    help: 'users that jobs may specify in su; requires job-user',
    meaning: 'the users that jobs may specify in `su`. Requires `job-user`',
    read: (given: string): readonly string[] => given.split(/[\s,]+/).filter((name) => name !== ''),
  },
  'job-nice': {
    key: 'jobNice',
    placeholder: 'N',
    standards: forAllNodes('0'),
    allowed: '0 to 19',
    help: 'niceness of shell and function jobs; higher values give them lower CPU priority',
    meaning:
      'niceness of shell and function jobs; higher values give them lower CPU priority. The node itself runs at -10 if permitted (as root or with `CAP_SYS_NICE`), so that jobs cannot delay its heartbeats',
    read: integer(0, 19),
  },
  'log-level': {
    key: 'logLevel',
    placeholder: 'LEVEL',
    standards: forAllNodes('info'),
    allowed: LOG_LEVELS.join(', '),
    isLive: true,
    help: 'minimum log level',
    meaning: 'minimum log level. Logs go to stderr; a slow reader blocks the node',
    read: oneOf(LOG_LEVELS),
  },
  'log-format': {
    key: 'logFormat',
    placeholder: 'FORMAT',
    standards: forAllNodes('auto'),
    allowed: LOG_FORMATS.join(', '),
    help: 'log format; auto is text on a terminal and JSON elsewhere',
    meaning: 'log format. `auto` is text on a terminal, and JSON lines elsewhere, including the systemd journal',
    read: oneOf(LOG_FORMATS),
  },
  defaults: {
    key: 'defaults',
    placeholder: 'YEAR',
    standards: forServers(DEFAULTS_SYNTAX),
    allowed: DEFAULTS_SYNTAX,
    help: 'has no effect',
    isHidden: true,
    read: parseDefaults,
  },
  'default-zone': {
    key: 'defaultZone',
    placeholder: 'ZONE',
    standards: forServers('UTC'),
    allowed: 'an IANA time zone',
    help: 'default time zone for jobs; applies only when the cluster is created',
    read: (text, zones) => (unknownZone(zones, text) === undefined ? text : undefined),
    why: (text, zones) => unknownZone(zones, text),
  },
  'default-targets': {
    key: 'defaultTargets',
    placeholder: 'N',
    standards: forServers('1'),
    allowed: 'all, or 1 to 1000',
    help: 'default number of nodes that a job runs on; applies only when the cluster is created',
    read: (text) => oneOf(['all'])(text) ?? integer(1, 1_000)(text),
  },
  'keep-fires': {
    key: 'keepFiresMs',
    placeholder: 'DURATION',
    standards: forServers('9600h'),
    allowed: 'a duration such as 9600h, at least 1h',
    help: 'retention of schedule outcomes (9600h is 400 days); applies only when the cluster is created',
    read: duration(3_600_000, Number.MAX_SAFE_INTEGER),
  },
  'drain-timeout': {
    key: 'drainMs',
    placeholder: 'DURATION',
    standards: forAllNodes('10s'),
    allowed: 'a duration such as 10s, at most 3h',
    help: 'how long a graceful shutdown waits for running jobs',
    meaning: 'how long a graceful shutdown waits for running jobs; a second signal stops the node immediately',
    read: duration(0, 10_800_000),
  },
  'survive-restarts': flag('surviveRestarts', forClusterNodes('false'), {
    help: 'keep shell jobs running while this node restarts after SIGTERM or a crash',
    meaning:
      'keep shell jobs running after SIGTERM or a crash, provided the node restarts within `restart-timeout`. See [keeping jobs running across restarts](../operations.md#keep-jobs-running-across-restarts)',
  }),
  'restart-timeout': {
    key: 'restartMs',
    placeholder: 'DURATION',
    standards: forClusterNodes('5m'),
    allowed: 'a duration such as 5m, 1s to 1d',
    help: 'with --survive-restarts: how long shell jobs keep running without their node',
    meaning:
      'with `survive-restarts`: how long shell jobs keep running without their node. They are then terminated, and marked `lost` after at least a minute',
    read: duration(1_000, 86_400_000),
  },
  'literal-payloads': {
    key: 'literalPayloads',
    placeholder: '',
    standards: forServers('true'),
    allowed: 'true',
    help: 'has no effect, because payloads are always literal',
    isHidden: true,
    read: (given: string) => readBoolean(given) || undefined,
    why: () =>
      'is not possible, because payloads are always literal: move secret references from payloads into the job, and remove this setting',
  },
  'insecure-no-auth': flag('insecureNoAuth', forAllNodes('false'), {
    help: 'allow non-loopback HTTP and NATS addresses without a token, credentials or cluster key',
    meaning:
      'allow HTTP on non-loopback addresses without a token (even with `join`), and a remote NATS without credentials or a cluster key',
  }),
  ...PROXY_SETTINGS,
  ...BACKUP_SETTINGS,
  ...NOTIFICATION_SETTINGS,
} as const satisfies Record<string, SettingDefinition>;

/** The parsed settings, where `given` names those set explicitly. Settings of other commands have their defaults. */
export type NodeSettings = SettingsOf<typeof SETTINGS> & {
  readonly given: ReadonlySet<string>;
};
export type SettingRow = SettingDefinition & { readonly key: Exclude<keyof NodeSettings, 'given'> };

export type SettingName = keyof typeof SETTINGS;

export function variableOf(name: string): string {
  return `CARILLON_${name.toUpperCase().replaceAll('-', '_')}`;
}

export function settingsFor(node: NodeCommand): readonly (readonly [SettingName, SettingRow, string])[] {
  return (Object.entries(SETTINGS) as [SettingName, SettingRow][]).flatMap(([name, row]) => {
    const defaultValue = row.standards[node];
    return defaultValue === undefined ? [] : [[name, row, defaultValue] as const];
  });
}

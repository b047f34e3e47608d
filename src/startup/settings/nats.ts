import { ENCRYPTION_MODES } from '../../cluster/tls/cluster-ca.ts';
import { ROLES, type Role } from '../../jobs/role.ts';
import { DEFAULT_PUBLISHER, PUBLISHER_NAME, PUBLISHER_NAMES } from '../nats-logins.ts';
import { forAllNodes, forClusterNodes, forServers, REQUIRED, type SettingDefinition, text } from './definition.ts';
import { JOIN_PORT, oneOf, readJoin, readNatsUrl, readPeers, readTlsNames, TLS_NAMES_MAX } from './parsers.ts';

export const NATS_SETTINGS = {
  join: {
    key: 'join',
    placeholder: 'HOSTS',
    standards: forClusterNodes(''),
    allowed: `comma-separated server addresses as host or host:port; the default port is ${JOIN_PORT}`,
    help: 'address of one or more servers; use the same value on all nodes, including the first server',
    meaning: `host name or address of one or more servers. Use the same value on all nodes, including the first server. Nodes discover the others from there and need no external NATS: see [production](../production.md). A new cluster forms only with a server listed here. Nodes connect to the given port, and servers also connect to each other on the port 2,000 higher: ${JOIN_PORT} and ${JOIN_PORT + 2_000} by default`,
    read: readJoin,
  },
  'join-token': text(
    'joinToken',
    'TOKEN',
    { agent: '' },
    {
      allowed: 'a token from `carillon join-token create`',
      help: 'join token with which this agent gets its own identity, instead of the cluster key',
      meaning:
        'with `join` or `nats-peers`: the token with which this agent gets [its own identity](../operations.md#agents-and-join-tokens), instead of the cluster key. Needed only for the first start. Other users can see command lines, so pass a reusable token through `join-token-file`',
    },
  ),
  'join-token-file': text(
    'joinTokenFile',
    'FILE',
    { agent: '' },
    {
      allowed: 'a file with a token from `carillon join-token create`',
      help: 'file containing the join token',
      meaning: 'file containing the join token. It may be deleted once the agent has joined',
    },
  ),
  // May contain credentials: never log it.
  'nats-url': {
    key: 'natsUrl',
    placeholder: 'URL',
    standards: { dev: '', server: REQUIRED, agent: REQUIRED },
    instead: ['join', 'nats-peers'],
    allowed: 'nats://host:port or tls://host:port, comma-separated if several; cluster nodes can use --join instead',
    help: 'URL of an external NATS; if unset, dev starts a local nats-server',
    meaning:
      'URL of an external NATS; not needed with `join` or `nats-peers`. `tls://` requires TLS, and also works with `handshake_first`. If unset, `dev` starts a local `nats-server` on loopback with a random port and token. The URL may contain a user and password or a token, but files are safer, because other users can see command lines. See [secure by default](../production.md#secure-by-default)',
    read: readNatsUrl,
  },
  'nats-peers': {
    key: 'natsPeers',
    placeholder: 'HOSTS',
    standards: forClusterNodes(''),
    allowed: 'comma-separated addresses of all servers as host or host:port; the default port is 4222',
    help: 'host names of all servers, each of which runs its own nats-server; an alternative to --nats-url',
    meaning:
      'host names of all servers, as an alternative to `nats-url`. Each server runs its own `nats-server`, and agents connect to any of them. Credentials are derived from the cluster key; clients log in as user `client` with the API token. Uses port 4222, and 6222 between servers',
    read: readPeers,
  },
  encryption: {
    key: 'encryption',
    placeholder: 'MODE',
    standards: forClusterNodes(''),
    allowed: 'off, optional or required',
    help: 'with --join or --nats-peers: TLS with certificates that the servers issue themselves; required in a new data directory, and otherwise as at the last start',
    meaning:
      'with `join` or `nats-peers`: [TLS](../networking.md#encryption) with certificates that the servers issue themselves. The default is `required` in a new data directory, and otherwise the mode of the last start. `optional` also accepts plain text, for migrating a running cluster',
    read: oneOf(ENCRYPTION_MODES),
  },
  'tls-names': {
    key: 'tlsNames',
    placeholder: 'NAMES',
    standards: { server: '' },
    allowed: `up to ${TLS_NAMES_MAX} comma-separated host names or IP addresses, without scheme or port`,
    help: 'further host names and addresses for the certificate that this server issues itself',
    meaning:
      "further host names and addresses for the [certificate that this server issues itself](../networking.md#host-names), for HTTPS and NATS, such as a load balancer's or `*.example.com`. The host of `public-url` is always included",
    read: readTlsNames,
  },
  'nats-publishers': {
    key: 'natsPublishers',
    placeholder: 'NAMES',
    standards: { server: DEFAULT_PUBLISHER },
    allowed: `comma-separated names of ${PUBLISHER_NAMES}`,
    help: 'with --join or --nats-peers: NATS logins that can only publish messages for jobs',
    meaning:
      'with `join` or `nats-peers`: the NATS logins that can only [publish messages for jobs](../nats.md#publishers); the same on all servers. `carillon cluster publisher` prints their credentials',
    read: (text): readonly string[] | undefined => {
      const names = [...new Set(text.split(/[\s,]+/).filter((name) => name !== ''))];
      return names.every((name) => PUBLISHER_NAME.test(name)) ? names : undefined;
    },
  },
  'nats-creds': text('natsCreds', 'FILE', forAllNodes(''), {
    allowed: 'a credentials file',
    help: 'NATS credentials file',
    meaning: 'NATS credentials file, as generated by `nsc`',
  }),
  'nats-user': text('natsUser', 'NAME', forAllNodes(''), {
    allowed: 'a NATS user name, with --nats-password-file',
    help: 'NATS user name',
  }),
  'nats-password-file': text('natsPasswordFile', 'FILE', forAllNodes(''), {
    allowed: 'a file, with --nats-user',
    help: 'file containing the NATS password',
    meaning: 'file containing the NATS password; a trailing newline is ignored',
  }),
  'nats-tls-ca': text('natsTlsCa', 'FILE', forClusterNodes(''), {
    allowed: 'a PEM file',
    help: "CA certificates for verifying NATS, instead of the system's",
  }),
  'nats-tls-cert': text('natsTlsCert', 'FILE', forClusterNodes(''), {
    allowed: 'a PEM file, with --nats-tls-key',
    help: 'TLS client certificate for NATS',
    meaning: 'TLS client certificate, for a NATS that requires one',
  }),
  'nats-tls-key': text('natsTlsKey', 'FILE', forClusterNodes(''), {
    allowed: 'a PEM file, with --nats-tls-cert',
    help: 'private key for --nats-tls-cert',
  }),
  // May contain credentials: never log it.
  'jetstream-url': {
    key: 'jetstreamUrl',
    placeholder: 'URL',
    standards: forServers(''),
    allowed: 'nats://host:port or tls://host:port, comma-separated if several',
    help: "URL of the NATS that has the jobs' JetStream streams, if it is not that of --nats-url",
    meaning:
      'URL of the NATS that has the streams of jobs with [`nats_stream`](../nats-triggers.md#jetstream), if it is not that of `nats-url`; the same on all servers. It may contain a user and password or a token: then keep it off the command line',
    read: readNatsUrl,
  },
  'jetstream-creds': text('jetstreamCreds', 'FILE', forServers(''), {
    allowed: 'a credentials file',
    help: 'NATS credentials file for --jetstream-url',
  }),
  'jetstream-domain': {
    key: 'jetstreamDomain',
    placeholder: 'NAME',
    standards: forServers(''),
    allowed: 'a name without spaces or wildcards',
    help: "JetStream domain of the jobs' streams, such as the hub of a leaf node",
    read: (given: string) => (/^(?:[^\s.*>]+(?:\.[^\s.*>]+)*)?$/.test(given) ? given : undefined),
  },
  'nats-role': {
    key: 'natsRole',
    placeholder: 'ROLE',
    standards: forServers(''),
    allowed: `${Object.keys(ROLES).join(', ')}, or none to require a token`,
    help: 'role for NATS requests without a token; by default, they need one if HTTP requests do',
    meaning:
      'role for NATS requests without a token; `none` requires a token. The default is `none` with `api-token-file` or `sso-file`, and otherwise `admin`. On the built-in NATS it is `admin` except with `sso-file`, because the login `client` has the admin token as its password',
    read: (text) => (oneOf(['none'])(text) === undefined ? oneOf(Object.keys(ROLES) as Role[])(text) : null),
  },
} as const satisfies Record<string, SettingDefinition>;

/** Settings for the NATS connection and for access over NATS. */
import { ROLES, type Role } from '../../jobs/role.ts';
import { DEFAULT_PUBLISHER, PUBLISHER_NAME, PUBLISHER_NAMES } from '../nats-logins.ts';
import { clustered, everywhere, REQUIRED, type Row, served, text } from './row.ts';
import { JOIN_PORT, oneOf, readJoin, readNatsUrl, readPeers } from './text.ts';

export const NATS_SETTINGS = {
  join: {
    key: 'join',
    placeholder: 'HOSTS',
    standards: clustered(''),
    allowed: `a host name or address of a server, several with commas, each with :port where that is not ${JOIN_PORT}`,
    help: 'where a server of the cluster is: the same on all nodes, the first server names itself',
    meaning: `host name or address of a server of the cluster, or of several; the same on all nodes, so the first server names itself. Nodes find all others from there, and need no NATS of yours: see [production](../production.md). A new cluster forms only with a server that stands here. Nodes connect to that port, and servers to one another also at the port 2,000 higher: ${JOIN_PORT} and ${JOIN_PORT + 2_000} unless you name another`,
    read: readJoin,
  },
  // May contain credentials: never log it.
  'nats-url': {
    key: 'natsUrl',
    placeholder: 'URL',
    standards: { dev: '', server: REQUIRED, agent: REQUIRED },
    instead: ['join', 'nats-peers'],
    allowed: 'nats://host:port or tls://host:port, several with commas; nodes of a cluster can do with --join instead',
    help: 'where NATS is; without it dev starts the nats-server of this machine',
    meaning:
      'where NATS is; not needed with `join` or `nats-peers`. `tls://` asks for TLS, also of a server with `handshake_first`. Without it `dev` starts the `nats-server` of this machine, on loopback, with a random port and token. A user and password or a token may stand in the address, but files are safer: others on the machine can read command lines. See [closed by default](../production.md#closed-by-default)',
    read: readNatsUrl,
  },
  'nats-peers': {
    key: 'natsPeers',
    placeholder: 'HOSTS',
    standards: clustered(''),
    allowed: 'the host names of all servers with commas, each with :port where that is not 4222',
    help: 'servers that bring NATS along, in place of --nats-url: each starts the nats-server of its machine',
    meaning:
      'host names of all servers, in place of `nats-url`: each server starts the `nats-server` of its machine, and agents connect to any of them. The credentials come from the cluster key; clients log in as user `client` with the API token. Ports: 4222, and 6222 between the servers',
    read: readPeers,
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
  'nats-creds': text('natsCreds', 'FILE', everywhere(''), {
    allowed: 'a credentials file',
    help: 'credentials for NATS',
    meaning: 'credentials for NATS, as `nsc` makes them',
  }),
  'nats-user': text('natsUser', 'NAME', everywhere(''), {
    allowed: 'a user of NATS, with --nats-password-file',
    help: 'user for NATS',
  }),
  'nats-password-file': text('natsPasswordFile', 'FILE', everywhere(''), {
    allowed: 'a file, with --nats-user',
    help: 'file that holds the password for NATS',
    meaning: 'holds the password for NATS; a line end after it is not part of it',
  }),
  'nats-tls-ca': text('natsTlsCa', 'FILE', clustered(''), {
    allowed: 'a PEM file',
    help: 'certificates that NATS is checked against, instead of those of the system',
    meaning: 'certificates that those of NATS are checked against, instead of those that are trusted',
  }),
  'nats-tls-cert': text('natsTlsCert', 'FILE', clustered(''), {
    allowed: 'a PEM file, with --nats-tls-key',
    help: 'certificate of this node for NATS',
    meaning: 'certificate of this node for a NATS that asks for one',
  }),
  'nats-tls-key': text('natsTlsKey', 'FILE', clustered(''), {
    allowed: 'a PEM file, with --nats-tls-cert',
    help: 'key of that certificate',
  }),
  'nats-role': {
    key: 'natsRole',
    placeholder: 'ROLE',
    standards: served('admin'),
    allowed: `${Object.keys(ROLES).join(', ')}, or none: they need a token`,
    help: 'what calls over NATS may do that bring no token',
    meaning:
      'what calls over NATS may do that bring no token; `none`: they need one. HTTP asks for a token if there is an `api-token-file`',
    read: (text) => (oneOf(['none'])(text) === undefined ? oneOf(Object.keys(ROLES) as Role[])(text) : null),
  },
} as const satisfies Record<string, Row>;

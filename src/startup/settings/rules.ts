/**
 * Rules for combinations of settings. Nodes are secure by default: any interface reachable from other machines requires
 * authentication, unless the operator explicitly opts out.
 */

import { isLoopbackHost } from '../../api/transports/http-guard.ts';
import { parseNatsAddress } from '../../api/transports/nats-address.ts';
import type { ValidationError } from '../../base/errors.ts';
import type { NatsEndpoint } from '../../cluster/nats/nats-endpoint.ts';
import { OLD_DEFAULTS, OLD_DEFAULTS_REMEDY } from '../../jobs/fields/defaults-field.ts';
import type { NodeCommand } from './definition.ts';
import { type NodeSettings, SETTINGS } from './table.ts';

/** Checks all rules. Settings that failed to parse are absent from `settings`, and cause no further errors. */
export function checkRules(node: NodeCommand, settings: Partial<NodeSettings>): ValidationError[] {
  return [
    ...checkHttpAuth(settings),
    ...checkSso(settings),
    ...checkAdvertiseAddress(settings),
    ...checkNatsMode(node, settings),
    ...checkNatsAuth(node, settings),
    ...checkEncryption(settings),
    ...checkPairs(settings),
    ...checkReservedTags(settings),
    ...checkOtherKey(settings),
    ...checkJoinToken(settings),
    ...checkDefaults(settings),
  ];
}

function checkDefaults({ defaults }: Partial<NodeSettings>): ValidationError[] {
  if (defaults !== OLD_DEFAULTS) return [];
  const message = `is no longer supported: ${OLD_DEFAULTS_REMEDY}`;
  return [{ field: 'defaults', value: defaults, allowed: 'none', message }];
}

function checkOtherKey({ clusterKeyFile, otherClusterKeyFile = '' }: Partial<NodeSettings>): ValidationError[] {
  if (clusterKeyFile !== '' || otherClusterKeyFile === '') return [];
  const message = 'is required with other-cluster-key-file';
  return [
    { field: 'cluster-key-file', value: undefined, allowed: 'the key with which this node authenticates', message },
  ];
}

function checkEncryption({ encryption = 'off', natsUrl = '' }: Partial<NodeSettings>): ValidationError[] {
  if (encryption === 'off' || natsUrl === '') return [];
  const message = 'applies only to the built-in NATS: for an external NATS, use tls:// in --nats-url';
  return [{ field: 'encryption', value: encryption, allowed: 'off, with --nats-url', message }];
}

function checkJoinToken({
  joinToken = '',
  joinTokenFile = '',
  natsUrl = '',
}: Partial<NodeSettings>): ValidationError[] {
  const fault = (field: string, message: string, allowed: string) => [{ field, value: undefined, allowed, message }];
  if (joinToken !== '' && joinTokenFile !== '')
    return fault('join-token and join-token-file', 'cannot be used together', 'one of the two');
  if (natsUrl === '' || joinToken + joinTokenFile === '') return [];
  return fault('join-token', 'cannot be used with an external NATS', 'join or nats-peers, or else cluster-key-file');
}

function checkReservedTags({ tags = {} }: Partial<NodeSettings>): ValidationError[] {
  const own = ['server', 'version'].filter((name) => Object.hasOwn(tags, name));
  return own.map((name) => ({
    field: 'tag',
    value: `${name}=${tags[name]}`,
    allowed: 'any other name',
    message: `cannot be set: ${name} is a built-in tag`,
  }));
}

function checkHttpAuth({ http, apiTokenFile, insecureNoAuth, join = [] }: Partial<NodeSettings>): ValidationError[] {
  if (http === undefined || http === null || isLoopbackHost(http.host)) return [];
  // With `join`, the token is derived from the cluster key.
  if (insecureNoAuth === true || apiTokenFile !== '' || join.length > 0) return [];
  const message = 'is not loopback: set --api-token-file, or --insecure-no-auth to disable authentication';
  return [{ field: 'http-addr', value: `${http.host}:${http.port}`, allowed: '127.0.0.1, ::1 or localhost', message }];
}

/** Without an API token, requests without a sign-in would have full access. It is also the way in if the provider is down. */
function checkSso({ ssoFile = '', apiTokenFile, insecureNoAuth, join = [] }: Partial<NodeSettings>): ValidationError[] {
  if (ssoFile === '' || apiTokenFile !== '' || (join.length > 0 && insecureNoAuth !== true)) return [];
  const message = 'is required with sso-file: without it, requests need no sign-in';
  return [{ field: 'api-token-file', value: undefined, allowed: SETTINGS['api-token-file'].allowed, message }];
}

function checkAdvertiseAddress({ http, advertise }: Partial<NodeSettings>): ValidationError[] {
  if (http !== null || advertise === undefined || advertise === null) return [];
  const message = 'is required with advertise-addr';
  return [{ field: 'http-addr', value: undefined, allowed: '--http-addr and --advertise-addr, or neither', message }];
}

/** A cluster uses either an external NATS or the one that its servers manage. */
function checkNatsMode(node: NodeCommand, settings: Partial<NodeSettings>): ValidationError[] {
  const { join, natsUrl, natsPeers, natsUser = '', natsCreds = '', natsPasswordFile = '', clusterKeyFile } = settings;
  if (node === 'dev' || natsUrl === undefined || natsPeers === undefined || join === undefined) return [];
  const ways = { 'nats-url': natsUrl !== '', 'nats-peers': natsPeers.length > 0, join: join.length > 0 };
  const [own, other] = Object.entries(ways).flatMap(([name, isGiven]) => (isGiven ? [name] : []));
  if (other !== undefined) {
    const field = `${own} and ${other}`;
    return [{ field, value: undefined, allowed: 'one of the two', message: 'cannot be used together' }];
  }
  if (own === undefined || own === 'nats-url') return [];
  if (natsUser !== '' || natsCreds !== '' || natsPasswordFile !== '') {
    const message = `cannot be used with ${own}, whose credentials come from the cluster key`;
    const allowed = `no nats-user, nats-password-file or nats-creds with ${own}`;
    return [{ field: 'credentials for NATS', value: undefined, allowed, message }];
  }
  // An agent may have an identity instead, which only its data directory shows.
  if (clusterKeyFile !== '' || node === 'agent') return [];
  const message = `is required with ${own}: create one with \`carillon cluster key FILE\`, and copy it to the servers`;
  return [{ field: 'cluster-key-file', value: undefined, allowed: SETTINGS['cluster-key-file'].allowed, message }];
}

function checkNatsAuth(node: NodeCommand, settings: Partial<NodeSettings>): ValidationError[] {
  const { natsUrl, natsCreds, natsUser, natsTlsCert, clusterKeyFile, insecureNoAuth } = settings;
  if (natsUrl === undefined || natsUrl === '') return [];
  const faults: ValidationError[] = [];
  const address = parseNatsAddress(natsUrl);
  const hasOwn = address.token !== undefined || address.user !== undefined;
  const kinds = [hasOwn, natsCreds !== '', natsUser !== ''].filter(Boolean).length;
  if (kinds > 1) {
    const message = 'are given in more than one way';
    const allowed = 'one of a user or token in --nats-url, --nats-creds, --nats-user with --nats-password-file';
    faults.push({ field: 'credentials for NATS', value: undefined, allowed, message });
  }
  const remote = remoteServer(address);
  if (remote === undefined || insecureNoAuth === true) return faults;
  if (kinds === 0 && natsTlsCert === '') {
    const message = 'is not loopback, so anyone who can reach it could run jobs here: set credentials';
    const certificate = node === 'dev' ? '' : ', --nats-tls-cert with --nats-tls-key';
    const allowed =
      'a user or token in --nats-url, --nats-creds, --nats-user with --nats-password-file' +
      `${certificate}, or --insecure-no-auth`;
    faults.push({ field: 'nats-url', value: remote, allowed, message });
  }
  if (node !== 'dev' && clusterKeyFile === '') {
    const message = `is required because NATS at ${remote} is not loopback, so anyone who can reach it could pose as a node`;
    const allowed = 'a file of at least 16 bytes, the same on all nodes, or --insecure-no-auth';
    faults.push({ field: 'cluster-key-file', value: undefined, allowed, message });
  }
  return faults;
}

function remoteServer({ servers }: NatsEndpoint): string | undefined {
  return servers.find((server) => !isLoopbackHost(server.replace(/:[0-9]+$/, '')));
}

const PAIRS = [
  ['nats-user', 'natsUser', 'nats-password-file', 'natsPasswordFile'],
  ['nats-tls-cert', 'natsTlsCert', 'nats-tls-key', 'natsTlsKey'],
  ['http-tls-cert', 'httpTlsCert', 'http-tls-key', 'httpTlsKey'],
] as const;

function checkPairs(settings: Partial<NodeSettings>): ValidationError[] {
  return PAIRS.flatMap(([left, leftKey, right, rightKey]) => {
    const [hasLeft, hasRight] = [settings[leftKey] !== '', settings[rightKey] !== ''];
    if (hasLeft === hasRight || settings[leftKey] === undefined || settings[rightKey] === undefined) return [];
    // With `join` or `nats-peers`, `checkNatsMode` already rejects both settings of this pair.
    if (left === 'nats-user' && [...(settings.natsPeers ?? []), ...(settings.join ?? [])].length > 0) return [];
    const [given, missing] = hasLeft ? [left, right] : [right, left];
    const allowed = `--${left} and --${right} together, or neither`;
    return [{ field: missing, value: undefined, allowed, message: `is required with ${given}` }];
  });
}

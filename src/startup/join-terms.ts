/** Decides whether this server may create join tokens, and how an agent uses one. */
import type { JoinTerms } from '../api/request.ts';
import { caPinOf } from '../cluster/tls/cluster-ca.ts';
import type { Secrets } from './secrets.ts';
import { JOIN_PORT } from './settings/parsers.ts';
import type { NodeSettings } from './settings/table.ts';

type Settings = Pick<NodeSettings, 'natsPeers' | 'natsTlsCert' | 'encryption' | 'cluster'>;

const EXTERNAL =
  "join tokens need the built-in NATS (--join), and this server uses an external one: give agents that NATS's credentials and the cluster key";
const PLAIN =
  'join tokens need encryption, or they would cross the network in clear text: restart each server with --encryption optional';

/** Agents with an identity need TLS. Without it, a server accepts only frames that the cluster key has signed. */
export function admitsIdentities({ natsPeers, natsTlsCert, encryption }: Settings): boolean {
  return natsPeers.length > 0 && (encryption !== 'off' || natsTlsCert !== '');
}

export function joinTermsOf(settings: Settings, { clusterKey }: Pick<Secrets, 'clusterKey'>): JoinTerms {
  const { natsPeers, natsTlsCert, cluster } = settings;
  if (!admitsIdentities(settings)) return { refusal: natsPeers.length === 0 ? EXTERNAL : PLAIN };
  const hasOwnCertificate = natsTlsCert !== '';
  const hosts = natsPeers.map((peer) => peer.replace(new RegExp(`:${JOIN_PORT}$`), '')).join();
  const flags = [
    // Shells expand the brackets of an IPv6 address.
    `--join ${hosts.includes('[') ? `'${hosts}'` : hosts}`,
    ...(cluster === 'carillon' ? [] : [`--cluster ${cluster}`]),
    ...(hasOwnCertificate ? ['--nats-tls-ca CA_FILE'] : []),
  ];
  return { pin: hasOwnCertificate ? undefined : caPinOf(clusterKey), flags: flags.join(' ') };
}

/**
 * A new node requires TLS by default, so it would wait forever for a cluster that has none. It is refused instead. Falling
 * back to plain text would hand the NATS password to anyone who poses as a server.
 */

import { CodedError } from '../../base/errors.ts';
import { UNTRUSTED_CA } from '../../cluster/nats/nats-dial.ts';
import type { NatsEndpoint } from '../../cluster/nats/nats-endpoint.ts';
import type { NodeSettings } from '../settings/table.ts';
import { JoinedServers } from './join-servers.ts';

interface MismatchOptions {
  readonly settings: NodeSettings;
  readonly endpoint: NatsEndpoint;
  readonly isServer: boolean;
  /** Resolves if other servers keep opening routes without TLS. They need not be among this node's addresses. */
  readonly plainRoutes: Promise<void> | undefined;
}

export interface MismatchWatch {
  /** Aborts with a `settings` error. */
  readonly signal: AbortSignal;
  close(): void;
}

const NO_TLS = /does not support 'tls'/;

/** For a node that has the cluster key and no cluster yet. Returns undefined if its operator has configured TLS. */
export function watchMismatch({
  settings,
  endpoint,
  isServer,
  plainRoutes,
}: MismatchOptions): MismatchWatch | undefined {
  const { given, encryption, natsPeers, natsTlsCa, natsTlsCert } = settings;
  if (given.has('encryption') || encryption !== 'required' || natsTlsCa + natsTlsCert !== '') return undefined;
  const refusal = new AbortController();
  const refuse = (why: string): void => refusal.abort(new CodedError('settings', `cannot join the cluster: ${why}`));
  const refusePlain = (server: string): void =>
    refuse(
      `${server} does not use encryption, which a new node requires by default. Start this node with --encryption off, or first encrypt the cluster as described in docs/networking.md`,
    );
  const servers = new JoinedServers({ ...settings, join: natsPeers }, endpoint, (address, why) => {
    if (NO_TLS.test(why)) refusePlain(`the server at ${address}`);
    // Among new servers, the other one may have the wrong key.
    else if (!isServer && UNTRUSTED_CA.test(why)) refuse(`${address}: ${why}`);
  });
  void plainRoutes?.then(() => refusePlain('a server that connects to this one'));
  return { signal: refusal.signal, close: () => servers.close() };
}

/**
 * TLS for a server's `nats-server`, with the certificate from the cluster's CA.
 *
 * The client port can accept both TLS and plain text, but the route port cannot. With `optional`, a server therefore
 * encrypts new routes only once all members can. Open routes survive that switch, so the cluster stays connected.
 */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { ServerCertificate } from '../../api/transports/fastify-https.ts';
import { messageOf } from '../../base/errors.ts';
import type { Log } from '../../base/telemetry.ts';
import type { Presence } from '../../cluster/discovery/presence.ts';
import { ROUTES_FILE } from '../encryption-mode.ts';
import type { NodeSettings } from '../settings/table.ts';
import type { ClusterTls } from './managed-nats-config.ts';

const PAIR_FILE = 'nats-certificate.pem';
const CA_FILE = 'cluster-ca.pem';

type EncryptionSettings = Pick<NodeSettings, 'encryption' | 'dataDir' | 'natsTlsCert'>;

/** Returns null if encryption is off, or if NATS uses the operator's certificate. */
export function openNatsEncryption(
  settings: EncryptionSettings,
  certificate: ServerCertificate | null,
  authorities: readonly string[],
  log: Log,
): NatsEncryption | null {
  if (certificate !== null && settings.encryption !== 'off' && settings.natsTlsCert === '')
    return new NatsEncryption(settings, certificate, authorities, log);
  rememberRoutes(settings, false, log);
  return null;
}

/** Returns the `encryption` setting of each other member; undefined for a member that has not been heard lately. */
export function announcedModes({ members, peerServers, identity }: Presence): readonly (string | undefined)[] {
  const modes = new Map(peerServers.map(({ nodeId, here }) => [nodeId, here.encryption ?? 'off']));
  return members?.filter((nodeId) => nodeId !== identity.nodeId).map((nodeId) => modes.get(nodeId)) ?? [undefined];
}

export class NatsEncryption {
  readonly #settings: EncryptionSettings;
  readonly #certificate: ServerCertificate;
  readonly #authorities: readonly string[];
  readonly #log: Log;
  #encryptsRoutes: boolean;
  #written = '';
  #onChange: () => void = () => {};

  constructor(settings: EncryptionSettings, certificate: ServerCertificate, authorities: readonly string[], log: Log) {
    this.#settings = settings;
    this.#certificate = certificate;
    this.#authorities = authorities;
    this.#log = log;
    this.#encryptsRoutes = settings.encryption === 'required' || existsSync(resolve(settings.dataDir, ROUTES_FILE));
    if (this.#encryptsRoutes) rememberRoutes(settings, true, log);
    certificate.onRenewed(() => this.#onChange());
  }

  onChange(reload: () => void): void {
    this.#onChange = reload;
  }

  /** Takes the result of `announcedModes`. A member that is down changes nothing. */
  observe(modes: readonly (string | undefined)[]): void {
    if (this.#settings.encryption === 'required') return;
    const isReady = this.#encryptsRoutes || modes.includes('required') || !modes.includes(undefined);
    const isWanted = isReady && !modes.includes('off');
    if (isWanted === this.#encryptsRoutes) return;
    this.#encryptsRoutes = isWanted;
    if (isWanted) this.#log.info('all servers support encryption: new routes use TLS');
    else this.#log.warn('a server has encryption off: new routes use plain text');
    rememberRoutes(this.#settings, isWanted, this.#log);
    this.#onChange();
  }

  /** Writes the current certificate for `nats-server`, which may read it at any time. */
  async writeFiles(): Promise<ClusterTls> {
    const { dataDir, encryption } = this.#settings;
    const [pairFile, caFile] = [resolve(dataDir, PAIR_FILE), resolve(dataDir, CA_FILE)];
    const { cert, key } = this.#certificate.pair;
    if (this.#written === '') await replaceFile(caFile, this.#authorities.join(''));
    if (this.#written !== cert) await replaceFile(pairFile, `${cert}${key}`);
    this.#written = cert;
    return { pairFile, caFile, allowsPlainClients: encryption !== 'required', encryptsRoutes: this.#encryptsRoutes };
  }
}

/** Replaces the file atomically, because `nats-server` may be reading it. */
export async function replaceFile(file: string, text: string): Promise<void> {
  await writeFile(`${file}.new`, text, { mode: 0o600 });
  await rename(`${file}.new`, file);
}

/** A failure is not fatal: a server that starts in the wrong mode still hears its peers at their client ports. */
function rememberRoutes({ dataDir }: EncryptionSettings, areEncrypted: boolean, log: Log): void {
  try {
    if (areEncrypted) writeFileSync(resolve(dataDir, ROUTES_FILE), '');
    else rmSync(resolve(dataDir, ROUTES_FILE), { force: true });
  } catch (error) {
    log.warn(`cannot record whether routes are encrypted: ${messageOf(error)}`);
  }
}

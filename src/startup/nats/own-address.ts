/** Finds the address that a server announces for its `nats-server`, and keeps it current. */
import { X509Certificate } from 'node:crypto';
import { createSocket } from 'node:dgram';
import dns from 'node:dns/promises';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import { hostname, networkInterfaces } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { isLoopbackHost } from '../../api/transports/http-guard.ts';
import { hostOf } from '../../cluster/nats/nats-endpoint.ts';
import type { NodeSettings } from '../settings/table.ts';

type AddressSettings = Pick<NodeSettings, 'join' | 'natsPeers' | 'advertise' | 'natsTlsCert'>;

const LOOKUP_MS = 2_000;
const NAMES_MAX = 16;

export class OwnAddress {
  readonly #settings: AddressSettings;
  readonly #port: number;
  #host: string;
  #certifiedName: string | undefined;

  private constructor(settings: AddressSettings, port: number, host: string) {
    this.#settings = settings;
    this.#port = port;
    this.#host = host;
  }

  /** `known` has the other servers' addresses. */
  static async find(settings: AddressSettings, port: number, known: readonly string[]): Promise<OwnAddress> {
    const host = settings.advertise?.host ?? (settings.join.length > 0 ? await ownHost(settings, known) : hostname());
    const own = new OwnAddress(settings, port, host);
    own.#certifiedName = await certifiedName(settings, host);
    return own;
  }

  /** The host at which other machines reach this one. */
  get host(): string {
    return this.#host;
  }

  get loopback(): string {
    return `127.0.0.1:${this.#port}`;
  }

  get announced(): string {
    if (this.#settings.natsPeers.every((peer) => isLoopbackHost(hostOf(peer)))) return this.loopback;
    const host = this.#certifiedName ?? this.#host;
    return `${host.includes(':') ? `[${host}]` : host}:${this.#port}`;
  }

  /**
   * Follows a change of this machine's IP address and, while a link is broken, a corrected certificate. A failed lookup
   * changes nothing, because a new address replaces the routes that still work.
   */
  async refresh(known: readonly string[], isLinkBroken: boolean): Promise<void> {
    const settings = this.#settings;
    if (settings.advertise === null && isIP(this.#host) !== 0 && !isLocal(this.#host))
      this.#host = (await sourceAddress([...settings.join, ...known])) ?? this.#host;
    if (isLinkBroken) this.#certifiedName = (await certifiedName(settings, this.#host)) ?? this.#certifiedName;
  }
}

/**
 * Returns the address at which other machines reach this one: its source address towards the `--join` hosts. The first
 * server joins itself, so it uses the name given there. If no such host resolves, the `known` addresses are tried.
 */
export async function ownHost({ join }: Pick<NodeSettings, 'join'>, known: readonly string[]): Promise<string> {
  const source = await sourceAddress(join);
  if (source !== undefined) return source;
  for (const host of join.map(hostOf)) if (!isLoopbackHost(host) && (await resolvesHere(host))) return host;
  return (await sourceAddress(known)) ?? hostname();
}

/**
 * Returns a name of this machine from its certificate, if other servers could not verify the certificate at `host`. A
 * certificate that all servers share needs none: `nats-server` checks an IP address against the name of another route.
 */
async function certifiedName(settings: AddressSettings, host: string): Promise<string | undefined> {
  if (settings.natsTlsCert === '') return undefined;
  const certificate = await readCertificate(settings.natsTlsCert);
  if (certificate === undefined) return undefined;
  const covers = (name: string): boolean =>
    (isIP(name) === 0 ? certificate.checkHost(name, { subject: 'never' }) : certificate.checkIP(name)) !== undefined;
  if (covers(host)) return undefined;
  const configured = settings.natsPeers.map(hostOf).filter((name) => isIP(name) === 0);
  const shared = configured.filter(covers);
  const listed = [...(certificate.subjectAltName ?? '').matchAll(/DNS:([\w.*-]+)/g)].map(([, name = '']) =>
    name.replace('*', hostname().replace(/\..*/, '')),
  );
  // Other machines probably resolve the names that look like the configured ones.
  const isAlike = (name: string): boolean => configured.some((other) => domainOf(other) === domainOf(name));
  const names = isIP(host) !== 0 && shared.length > 0 ? shared : [...shared, ...listed.filter(isAlike), ...listed];
  for (const name of [...new Set(names)].slice(0, NAMES_MAX))
    if (!isLoopbackHost(name) && (await resolvesHere(name))) return name;
  return undefined;
}

/** Returns undefined if the file is unusable, which `nats-server` reports. */
export function readCertificate(file: string): Promise<X509Certificate | undefined> {
  return readFile(file)
    .then((bytes) => new X509Certificate(bytes))
    .catch(() => undefined);
}

function domainOf(name: string): string {
  return name.replace(/^[^.]*/, '');
}

function isLocal(address: string): boolean {
  const interfaces = Object.values(networkInterfaces()).flatMap((found) => found ?? []);
  return isLoopbackHost(address) || interfaces.some((found) => found.address === address);
}

async function resolvesHere(name: string): Promise<boolean> {
  return (await addressesOf(name)).some(({ address }) => isLocal(address));
}

/** Returns the first source address towards the peers that is not a loopback address. */
async function sourceAddress(peers: readonly string[]): Promise<string | undefined> {
  for (const host of new Set(peers.map(hostOf))) {
    const own = await addressTowards(host).catch(() => undefined);
    if (own !== undefined && !isLoopbackHost(own)) return own;
  }
  return undefined;
}

/** Connecting a UDP socket selects the source address without sending a packet. */
async function addressTowards(host: string): Promise<string | undefined> {
  const [found] = await addressesOf(host);
  if (found === undefined) return undefined;
  const socket = createSocket(found.family === 6 ? 'udp6' : 'udp4');
  try {
    socket.connect(9, found.address);
    await once(socket, 'connect');
    return socket.address().address;
  } finally {
    socket.close();
  }
}

/** Empty if the lookup fails or is slow. */
function addressesOf(host: string): Promise<readonly { readonly address: string; readonly family: number }[]> {
  return Promise.race([dns.lookup(host, { all: true }).catch(() => []), pause(LOOKUP_MS, [], { ref: false })]);
}

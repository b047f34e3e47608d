/** An agent's own credentials, stored in its data directory. The private keys never leave the machine. */
import { nkeys } from 'nats';
import { CodedError } from '../../base/errors.ts';
import type { IdentityFiles } from '../../cluster/identity.ts';
import type { NatsEndpoint } from '../../cluster/nats/nats-endpoint.ts';

export interface AgentCredentials {
  /** The private NKey with which the agent logs in to NATS. */
  readonly seed: string;
  /** Its successor, during a renewal. */
  readonly nextSeed?: string;
  /** Earlier keys, newest first. A cluster that was restored from a backup may know only one of these. */
  readonly formerSeeds?: readonly string[];
  /** When `seed` came into use, by the wall clock. */
  readonly sinceMs: number;
  /** The cluster's CAs in PEM. Empty if the operator supplies the certificates. */
  readonly authorities: readonly string[];
  /** The ID of the last join token that was used. Absent until the servers have accepted the agent. */
  readonly tokenId?: string;
}

export const CREDENTIALS_FILE = 'agent-credentials.json';

const FORMER_SEEDS_MAX = 5;

/** Switches to `seed`, and keeps the other keys as former ones. */
export function withSeed({ nextSeed, ...current }: AgentCredentials, seed: string, sinceMs: number): AgentCredentials {
  const others = [nextSeed ?? seed, current.seed, ...(current.formerSeeds ?? [])].filter((other) => other !== seed);
  return { ...current, seed, sinceMs, formerSeeds: others.slice(0, FORMER_SEEDS_MAX) };
}

export function createSeed(): string {
  return Buffer.from(nkeys.createUser().getSeed()).toString();
}

export function publicKeyOf(seed: string): string {
  return nkeys.fromSeed(Buffer.from(seed)).getPublicKey();
}

export async function readCredentials(files: IdentityFiles): Promise<AgentCredentials | undefined> {
  const content = await files.readFile(CREDENTIALS_FILE);
  if (content === undefined) return undefined;
  try {
    const found = JSON.parse(Buffer.from(content).toString()) as AgentCredentials;
    for (const seed of [found.seed, found.nextSeed ?? found.seed]) publicKeyOf(seed);
    return { ...found, authorities: found.authorities.map(String) };
  } catch (error) {
    const advice = 'restore it, or revoke this agent and join it again with an empty data directory';
    throw new CodedError('directory-unusable', `${files.label}/${CREDENTIALS_FILE} is corrupt: ${advice}`, {
      cause: error,
    });
  }
}

export class CredentialStore {
  readonly #files: IdentityFiles;
  #current: AgentCredentials;

  constructor(files: IdentityFiles, current: AgentCredentials) {
    this.#files = files;
    this.#current = current;
  }

  get current(): AgentCredentials {
    return this.#current;
  }

  /** The change takes effect only once it is durable, so the servers never depend on a key that a crash could lose. */
  async save(credentials: AgentCredentials): Promise<void> {
    await this.#files.replaceFile(CREDENTIALS_FILE, Buffer.from(JSON.stringify(credentials)));
    this.#current = credentials;
  }

  /** Returns an endpoint that always requires TLS, and uses the current key and CAs for each dial. */
  endpoint({ servers, tls }: NatsEndpoint): NatsEndpoint {
    const authorities = (): readonly string[] => this.#current.authorities;
    const clusterTls = {
      get ca() {
        return authorities();
      },
    };
    return {
      servers,
      isBuiltIn: true,
      nkeySeed: () => this.#current.seed,
      tls: authorities().length > 0 ? clusterTls : ownTls(tls),
    };
  }
}

/** The TLS options for servers that have the operator's certificates. */
export function ownTls({
  ca: _ca,
  isOptional: _isOptional,
  ...files
}: NatsEndpoint['tls'] = {}): NonNullable<NatsEndpoint['tls']> {
  return files;
}

/** Join tokens and agent identities in this server's state, for the API and for the built-in NATS. */
import { randomUUID } from 'node:crypto';
import { CodedError } from '../../base/errors.ts';
import type { AgentDirectory, AgentIdentity, AgentRegistry, JoinRequest } from '../../cluster/agents/agent-registry.ts';
import { checkJoin, checkRenewal } from '../../scheduler/state/agents/admission.ts';
import { EMPTY_META } from '../../scheduler/state/core/state.ts';
import {
  type AgentChange,
  type AgentRow,
  IDENTITIES_MAX,
  JOIN_TOKENS_MAX,
  type JoinTokenRow,
} from '../../scheduler/state/model/agent-rows.ts';
import type { StateSource } from '../../scheduler/state/model/reader.ts';
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { MetaRow } from '../../scheduler/state/model/rows.ts';
import type { DiskReader } from '../reads/disk-reader.ts';
import type { AgentReads, Backend } from './backend.ts';

type Server = Pick<Backend, 'submit' | 'catchUp' | 'servers'>;

export class StoredAgents implements AgentRegistry, AgentReads {
  readonly #reader: DiskReader;
  readonly #server: Server;
  readonly #stored: () => Promise<unknown>;
  #directory: AgentDirectory = { agents: [], tokens: [] };
  /** The directory reflects at least the changes up to this index. */
  #index = 0;
  #loading: Promise<AgentDirectory> | undefined;

  /** `stored` resolves once all applied entries are on disk. */
  constructor(reader: DiskReader, server: Server, stored: () => Promise<unknown>) {
    this.#reader = reader;
    this.#server = server;
    this.#stored = stored;
  }

  async identities(): Promise<readonly AgentRow[]> {
    await this.#stored();
    return this.#rows<AgentRow>('agent', IDENTITIES_MAX);
  }

  async joinTokens(): Promise<readonly JoinTokenRow[]> {
    await this.#stored();
    return this.#rows<JoinTokenRow>('join-token', JOIN_TOKENS_MAX);
  }

  /** Never goes back: while this server rebuilds its state, agents stay admitted and revoked ones stay out. */
  async directory(): Promise<AgentDirectory> {
    const index = this.#meta().agents?.index ?? 0;
    if (index <= this.#index) return this.#directory;
    this.#loading ??= this.#load(index).finally(() => {
      this.#loading = undefined;
    });
    return this.#loading;
  }

  async join(request: JoinRequest): Promise<AgentIdentity> {
    const { tokenId, tokenHash, node, name, key, hasClusterKey } = request;
    await this.#server.catchUp();
    const { known } = await this.#server.servers();
    const isServer = known.some((server) => server.node === node || server.name === name);
    const join = { tokenId, tokenHash, node, name, key, hasClusterKey, isServer };
    const found = checkJoin(this.#source(), join);
    if (found.type === 'refused') throw new CodedError(found.code, found.message);
    if (found.type === 'agent') return identityOf(found);
    await this.#submit({ action: 'join', ...join });
    const row = this.#reader.get<AgentRow>(keys.agent(node));
    if (row === undefined) throw new CodedError('conflict', `agent '${name}' was revoked while it joined`);
    return identityOf(row);
  }

  async renew(node: string, wanted: readonly string[]): Promise<void> {
    await this.#server.catchUp();
    const found = checkRenewal(this.#source(), node, wanted);
    if (found.type === 'refused') throw new CodedError(found.code, found.message);
    if (found.keys.join() !== wanted.join()) await this.#submit({ action: 'renew', node, keys: wanted });
  }

  /** Resolves once the change is on this server's disk. */
  async #submit(change: AgentChange): Promise<void> {
    const intent = { type: 'change-agents', ...change } as const;
    const result = await this.#server.submit({ requestId: randomUUID(), bodyHash: '', intent });
    if (result.type === 'failed' || result.type === 'refused') throw new CodedError(result.code, result.message);
    await this.#stored();
  }

  async #load(index: number): Promise<AgentDirectory> {
    const [agents, tokens] = await Promise.all([
      this.#rows<AgentRow>('agent', IDENTITIES_MAX),
      this.#rows<JoinTokenRow>('join-token', JOIN_TOKENS_MAX),
    ]);
    this.#directory = { agents: agents.map(identityOf), tokens: tokens.map(({ id, hash }) => ({ id, hash })) };
    this.#index = index;
    return this.#directory;
  }

  /** Reads a single page, which is consistent: no key appears under two identities. */
  async #rows<Row extends AgentRow | JoinTokenRow>(type: Row['type'], limit: number): Promise<readonly Row[]> {
    return (await this.#reader.page(`${type}/`, `${type}0`, limit)).map(({ value }) => decodeRow<Row>(value));
  }

  #source(): Pick<StateSource, 'get' | 'meta'> {
    return { get: (key) => this.#reader.get(key), meta: this.#meta() };
  }

  #meta(): MetaRow {
    return this.#reader.get<MetaRow>(keys.meta) ?? EMPTY_META;
  }
}

function identityOf({ node, name, tags, keys: nkeys }: AgentRow): AgentIdentity {
  return { node, name, tags, keys: nkeys };
}

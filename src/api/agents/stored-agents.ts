/** Join tokens and agent identities in this server's state, for the API and for the built-in NATS. */
import { randomUUID } from 'node:crypto';
import type { Clock } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import type { AgentDirectory, AgentIdentity, AgentRegistry, JoinRequest } from '../../cluster/agents/agent-registry.ts';
import { isNodeName } from '../../jobs/ids.ts';
import { absenceOf, checkJoin, checkRenewal, identityNamed } from '../../scheduler/state/agents/admission.ts';
import { isRestoring, RESTORING_MESSAGE } from '../../scheduler/state/cluster/restore.ts';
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
import { keys, type RowOfKind, rangeOf } from '../../scheduler/state/model/row-keys.ts';
import type { MetaRow } from '../../scheduler/state/model/rows.ts';
import type { Backend } from '../backend.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import { OfflineTimers } from './offline-timers.ts';
import type { AgentReads } from './reads.ts';

type Server = Pick<Backend, 'submit' | 'catchUp' | 'cluster' | 'isLeading'>;

const PINNED_PER_COMMAND = 100;

export class StoredAgents implements AgentRegistry, AgentReads {
  readonly #reader: DiskReader;
  readonly #server: Server;
  readonly #stored: () => Promise<unknown>;
  readonly #clock: Clock;
  readonly #timers = new OfflineTimers();
  /** The rows behind the directory. */
  #agents: readonly AgentRow[] = [];
  #tokens: readonly JoinTokenRow[] = [];
  #directory: AgentDirectory = { agents: [], tokens: [] };
  /** The directory reflects at least the changes up to this index. */
  #index = 0;
  #loading: Promise<AgentDirectory> | undefined;

  /** `stored` resolves once all applied entries are on disk. */
  constructor(reader: DiskReader, server: Server, clock: Clock, stored: () => Promise<unknown>) {
    this.#reader = reader;
    this.#server = server;
    this.#clock = clock;
    this.#stored = stored;
  }

  async identities(): ReturnType<AgentReads['identities']> {
    await this.#stored();
    return (await this.#rows('agent', IDENTITIES_MAX)).map((row) => {
      const { isOpen = false, closedMs = null } = this.#reader.get(keys.node(row.node)) ?? {};
      const lastSeenMs = isOpen ? this.#clock.now() : closedMs;
      return { ...row, isOnline: isOpen, ...(lastSeenMs === null ? {} : { lastSeenMs }) };
    });
  }

  async joinTokens(): Promise<readonly JoinTokenRow[]> {
    await this.#stored();
    return this.#rows('joinToken', JOIN_TOKENS_MAX);
  }

  async joinTokenOf(agent: string): Promise<JoinTokenRow | undefined> {
    // An ID has the form of a name too.
    if (!isNodeName(agent)) return undefined;
    await this.#stored();
    const row = identityNamed(this.#reader, agent) ?? this.#reader.get(keys.agent(agent));
    return row && this.#reader.get(keys.joinToken(row.token));
  }

  /** Never goes back: while this server rebuilds its state, agents stay admitted and revoked ones stay out. */
  async directory(): Promise<AgentDirectory> {
    const { agents, restoring } = this.#meta();
    const index = agents?.index ?? 0;
    // The agents of a backup are admitted only once all its rows are there.
    if (index <= this.#index || (restoring !== undefined && restoring.isComplete !== true)) return this.#directory;
    this.#loading ??= this.#load(index).finally(() => {
      this.#loading = undefined;
    });
    return this.#loading;
  }

  async join(request: JoinRequest, pins?: readonly string[]): Promise<AgentIdentity> {
    const { tokenId, tokenHash, node, name, key, hasClusterKey, isRejoin } = request;
    await this.#server.catchUp();
    const { known } = await this.#server.cluster.servers();
    const isServer = known.some((server) => server.node === node || server.name === name);
    const join = { tokenId, tokenHash, node, name, key, hasClusterKey, isServer, ...(isRejoin && { isRejoin }) };
    if (isRestoring(this.#source())) throw new CodedError('overloaded', RESTORING_MESSAGE);
    const pin = this.#reader.get(keys.joinToken(tokenId))?.pin;
    if (pin !== undefined && pins?.includes(pin) === false)
      throw new CodedError('unauthorized', `join token ${tokenId} has expired with an earlier cluster key`);
    const found = checkJoin(this.#source(), join, this.#clock.now());
    if (found.type === 'refused') throw new CodedError(found.code, found.message);
    if (found.type === 'agent') return identityOf(found);
    await this.#submit({ action: 'join', ...join });
    const row = this.#reader.get(keys.agent(node));
    if (row === undefined) throw new CodedError('conflict', `agent '${name}' was revoked while it joined`);
    return identityOf(row);
  }

  async renew(node: string, wanted: readonly string[]): Promise<void> {
    await this.#server.catchUp();
    const found = checkRenewal(this.#source(), node, wanted);
    if (found.type === 'refused') throw new CodedError(found.code, found.message);
    if (found.keys.join() !== wanted.join()) await this.#submit({ action: 'renew', node, keys: wanted });
  }

  async expireOffline(): Promise<void> {
    if (!this.#mayMaintain()) return this.#timers.reset();
    await this.directory();
    const absences = this.#timers.check(this.#agents, (row) => absenceOf(this.#reader, row), this.#clock.monotonic());
    if (absences.length > 0) await this.#submit({ action: 'expire', absences });
  }

  async pinTokens(pin: string): Promise<void> {
    await this.directory();
    const unpinned = this.#tokens.filter((token) => token.pin === undefined && !token.allowsRejoin);
    const ids = unpinned.slice(0, PINNED_PER_COMMAND).map(({ id }) => id);
    if (ids.length > 0 && this.#mayMaintain()) await this.#submit({ action: 'pin-tokens', ids, pin });
  }

  #mayMaintain(): boolean {
    return this.#server.isLeading() && !isRestoring(this.#source());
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
      this.#rows('agent', IDENTITIES_MAX),
      this.#rows('joinToken', JOIN_TOKENS_MAX),
    ]);
    this.#directory = { agents: agents.map(identityOf), tokens: tokens.map(({ id, hash }) => ({ id, hash })) };
    this.#agents = agents;
    this.#tokens = tokens;
    this.#index = index;
    return this.#directory;
  }

  /** Reads a single page, which is consistent: no key appears under two identities. */
  async #rows<Kind extends 'agent' | 'joinToken'>(kind: Kind, limit: number): Promise<readonly RowOfKind<Kind>[]> {
    return (await this.#reader.page(...rangeOf(kind), limit)).map(({ value }) => decodeRow<RowOfKind<Kind>>(value));
  }

  #source(): Pick<StateSource, 'get' | 'meta'> {
    return { get: (key) => this.#reader.get(key), meta: this.#meta() };
  }

  #meta(): MetaRow {
    return this.#reader.get(keys.meta) ?? EMPTY_META;
  }
}

function identityOf({ node, name, tags, keys: nkeys }: AgentRow): AgentIdentity {
  return { node, name, tags, keys: nkeys };
}

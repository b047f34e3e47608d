/**
 * Keeps an agent's credentials current: it follows the cluster's CAs, and replaces its key about once a week.
 *
 *     register [old, new] ──► a server confirms both ──► log in with the new key ──► register [new]
 *
 * Credentials do not expire, and the old key stays valid until the new one is in use. A failed renewal or a wrong clock
 * therefore disconnects no agent.
 */
import { X509Certificate } from 'node:crypto';
import type { Clock, Timer } from '../../base/clock.ts';
import { messageOf } from '../../base/errors.ts';
import type { Log } from '../../base/telemetry.ts';
import { DAY_MS } from '../../base/time-units.ts';
import type { AgentReply, RefreshMessage } from '../../cluster/agents/agent-requests.ts';
import { agentSubject } from '../../cluster/agents/agent-subjects.ts';
import type { Identity } from '../../cluster/identity.ts';
import type { NatsConnection } from '../../cluster/nats/nats-connection.ts';
import { pinOf } from '../../cluster/tls/cluster-ca.ts';
import { decodeFrame, encodeFrame } from '../../cluster/transport/json-frame.ts';
import { type CredentialStore, createSeed, publicKeyOf, withSeed } from './agent-credentials.ts';

export interface CredentialRenewalOptions {
  readonly store: CredentialStore;
  readonly identity: Pick<Identity, 'nodeId' | 'clusterName'>;
  /** The tags in the agent's settings. */
  readonly tags: Readonly<Record<string, string>>;
  readonly connection: Pick<NatsConnection, 'publish' | 'subscribe' | 'reloadCredentials'>;
  readonly clock: Clock;
  readonly random: () => number;
  readonly log: Log;
}

type Described = Extract<AgentReply, { readonly type: 'identity' }>;

const REFRESH_MS = 20_000;
/** Between the steps of a renewal. Every reachable server has reloaded its NATS users by then. */
const STEP_MS = 3_000;

export class CredentialRenewal {
  readonly #options: CredentialRenewalOptions;
  readonly #unsubscribe: () => void;
  /** Differs between agents, so that those that joined together do not renew together. */
  readonly #lifetimeMs: number;
  /** Deriving a public key takes milliseconds. */
  #keys: { readonly seeds: string; readonly keys: readonly string[] } = { seeds: '', keys: [] };
  #timer: Timer | undefined;
  #saving: Promise<void> | undefined;
  #hasCheckedTags = false;

  constructor(options: CredentialRenewalOptions) {
    this.#options = options;
    this.#lifetimeMs = (6 + options.random()) * DAY_MS;
    this.#unsubscribe = options.connection.subscribe(this.#subject('reply'), ({ data }) => {
      const reply = decodeFrame(data) as AgentReply | undefined;
      if (reply?.type !== 'identity' || this.#saving !== undefined) return;
      this.#saving = this.#follow(reply)
        .catch((error: unknown) => options.log.warn(`this agent keeps its old credentials: ${messageOf(error)}`))
        .finally(() => {
          this.#saving = undefined;
        });
    });
    this.#refresh();
  }

  async close(): Promise<void> {
    this.#unsubscribe();
    await this.#saving;
    this.#timer?.cancel();
  }

  #subject(topic: string): string {
    const { clusterName, nodeId } = this.#options.identity;
    return agentSubject(clusterName, nodeId, topic);
  }

  get #wantedKeys(): readonly string[] {
    const { seed, nextSeed } = this.#options.store.current;
    const seeds = nextSeed === undefined ? [seed] : [seed, nextSeed];
    if (this.#keys.seeds !== seeds.join()) this.#keys = { seeds: seeds.join(), keys: seeds.map(publicKeyOf) };
    return this.#keys.keys;
  }

  #refresh(): void {
    const message: RefreshMessage = { type: 'refresh', keys: this.#wantedKeys };
    this.#options.connection.publish(this.#subject('request'), encodeFrame(message));
    this.#schedule(REFRESH_MS);
  }

  #schedule(delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#options.clock.after(delayMs, () => this.#refresh(), delayMs / 10);
  }

  async #follow(reply: Described): Promise<void> {
    const { store, connection, clock, log } = this.#options;
    this.#checkTags(reply);
    const { authorities } = store.current;
    // An agent that verifies the operator's certificates has no use for the cluster's CAs.
    if (authorities.length > 0 && reply.authorities.length > 0 && pinsOf(authorities) !== pinsOf(reply.authorities)) {
      await store.save({ ...store.current, authorities: reply.authorities });
      connection.reloadCredentials({ reconnect: false });
      log.info("the cluster's CAs have changed", { count: reply.authorities.length });
    }
    if (reply.keys.join() !== this.#wantedKeys.join()) return this.#schedule(STEP_MS);
    const { nextSeed, ...current } = store.current;
    if (nextSeed !== undefined) {
      await store.save(withSeed(current, nextSeed, clock.now()));
      connection.reloadCredentials({ reconnect: true });
      log.info('this agent has renewed its key');
    } else if (Math.abs(clock.now() - current.sinceMs) < this.#lifetimeMs) return;
    else await store.save({ ...current, nextSeed: createSeed() });
    this.#schedule(STEP_MS);
  }

  #checkTags({ tags: granted }: Described): void {
    if (this.#hasCheckedTags || granted === null) return;
    this.#hasCheckedTags = true;
    const { tags, log } = this.#options;
    const denied = Object.entries(tags).filter(([name, value]) => granted[name] !== value);
    if (denied.length === 0) return;
    const list = denied.map(([name, value]) => `${name}=${value}`).join(', ');
    log.warn(`the servers ignore the tags ${list}, which the join token of this agent did not grant`);
  }
}

/** Compares by public key, because each server process issues its own certificate for the same CA. */
function pinsOf(authorities: readonly string[]): string {
  return authorities
    .map((pem) => pinOf(new X509Certificate(pem).publicKey))
    .sort()
    .join();
}

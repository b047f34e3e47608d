/**
 * Authenticates people, by a session or by the headers of a trusted proxy.
 *
 * A session is not stored. It is a bearer token that holds the person's name, groups and expiry, encrypted with a key
 * derived from the cluster key, so that every server accepts it without the provider or a leader. The role is looked up
 * on each request. Only sign-outs are replicated: one row per person, which ends all sessions issued before it.
 */

import { isSameJson } from '../../base/json/same-json.ts';
import type { SecretBox } from '../../cluster/secret-box.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { AuthFailure, CallerPermissions, Credential, Person } from './credentials.ts';
import {
  findMapping,
  type Identity,
  isUserName,
  mappedGroups,
  type SsoConfig,
  USER_NAME_SYNTAX,
} from './sso-config.ts';
import type { Token, TokenCache } from './token-cache.ts';
import { isSameToken, SESSION_PREFIX } from './token-format.ts';

/** The socket's peer address, and all values of a header. */
export interface Peer {
  readonly address: string;
  readonly header: (name: string) => readonly string[];
}

interface Options {
  readonly config: SsoConfig;
  /** Null if the server has no cluster key; OpenID Connect is then not configured. */
  readonly box: SecretBox | null;
  readonly cluster: string;
  readonly tokens: Pick<TokenCache, 'signOutMs' | 'watchSignOut'>;
}

export class People {
  readonly #options: Options;
  #config: SsoConfig;
  readonly #onReload = new Set<() => void>();

  constructor(options: Options) {
    this.#options = options;
    this.#config = options.config;
  }

  get config(): SsoConfig {
    return this.#config;
  }

  reload(config: SsoConfig): void {
    this.#config = config;
    for (const check of this.#onReload) check();
  }

  /** Encrypts a value for a client to keep. It can be opened only for the same purpose, cluster and provider. */
  seal(purpose: 'session' | 'flow', value: object): string {
    const sealed = this.#options.box?.seal(this.#label(purpose), JSON.stringify(value)) ?? '';
    return Buffer.from(sealed, 'base64').toString('base64url');
  }

  open<Value>(purpose: 'session' | 'flow', sealed: string): Value | undefined {
    const text = this.#config.oidc === null ? undefined : this.#options.box?.open(this.#label(purpose), sealed);
    return text === undefined ? undefined : (JSON.parse(text) as Value);
  }

  /** No job secret, which the same key encrypts, can have such a name. */
  #label(purpose: string): string {
    const { oidc } = this.#config;
    return JSON.stringify([purpose, this.#options.cluster, oidc?.issuer, oidc?.clientId]);
  }

  async createSession(identity: Identity, nowMs: number): Promise<string> {
    const { oidc, roles } = this.#config;
    const signOutMs = await this.#options.tokens.signOutMs(identity.user);
    const session = { issuedMs: nowMs, expiresMs: nowMs + (oidc?.sessionMs ?? 0), signOutMs };
    const person: Person = { ...identity, method: 'oidc', groups: mappedGroups(roles, identity.groups), session };
    return SESSION_PREFIX + this.seal('session', person);
  }

  async authenticateSession(token: string, nowMs: number): Promise<CallerPermissions | AuthFailure> {
    const person = this.open<Person>('session', token.slice(SESSION_PREFIX.length));
    return person === undefined ? INVALID_SESSION : this.#authenticate(person, nowMs);
  }

  /** Returns undefined unless a trusted proxy has named a user. */
  async authenticateProxied(peer: Peer, nowMs: number): Promise<CallerPermissions | AuthFailure | undefined> {
    const { proxy } = this.#config;
    if (proxy === null || !proxy.trusts(peer.address)) return undefined;
    const [user = '', ...others] = peer.header(proxy.userHeader).map(decodeHeader);
    if (user === '') return undefined;
    const [secret = ''] = peer.header('carillon-proxy-secret');
    if (proxy.secret !== null && !isSameToken(secret, proxy.secret)) return WRONG_PROXY_SECRET;
    // A proxy that appends to the client's headers would let the client choose its identity.
    const lists = peer.header(proxy.groupsHeader).map(decodeHeader);
    if (others.length > 0 || lists.length > 1 || !isUserName(user)) return WRONG_PROXY_HEADERS;
    // Names that differ only in bytes that are not UTF-8 would be the same name.
    if ([user, ...lists].some((text) => text.includes('\ufffd'))) return WRONG_PROXY_HEADERS;
    const groups = (lists[0] ?? '').split(proxy.groupsSeparator).map((group) => group.trim());
    return this.#authenticate({ method: 'proxy', user, groups }, nowMs);
  }

  async #authenticate(person: Person, nowMs: number): Promise<CallerPermissions | AuthFailure> {
    const { user, session } = person;
    const expiresMs = this.#expiryOf(person);
    if (expiresMs <= nowMs) return sessionExpired(user, expiresMs);
    if (session !== undefined && (await this.#options.tokens.signOutMs(user)) > session.signOutMs)
      return sessionEnded(user);
    const mapping = findMapping(this.#config.roles, person);
    if (mapping === undefined) return noRole(user);
    const { role, limits } = mapping;
    const value = { hash: '', role, ...(limits && { limits }), ...(session && { expiresMs }) };
    const token: Credential = { type: 'record', name: user, value, createdMs: nowMs, modifiedMs: nowMs, person };
    return { role, hasToken: true, token };
  }

  /** A shortened `session_lifetime` also applies to existing sessions. */
  #expiryOf({ session }: Person): number {
    if (session === undefined) return Number.POSITIVE_INFINITY;
    return Math.min(session.expiresMs, session.issuedMs + (this.#config.oidc?.sessionMs ?? 0));
  }

  /** Whether a request in progress may continue: the session has not ended, and its permissions are unchanged. */
  async isValid(person: Person, granted: Token['value'], nowMs: number): Promise<boolean> {
    return 'role' in (await this.#authenticate(person, nowMs)) && this.#stillGrants(person, granted);
  }

  #stillGrants(person: Person, { role, limits }: Token['value']): boolean {
    const mapping = findMapping(this.#config.roles, person);
    return this.#config[person.method] !== null && mapping?.role === role && isSameJson(mapping.limits, limits);
  }

  /** Calls `onEnded` after a sign-out or a change of permissions. Returns a function that stops watching. */
  watch(person: Person, granted: Token['value'], onEnded: () => void): () => void {
    const check = (): void => {
      if (!this.#stillGrants(person, granted)) onEnded();
    };
    this.#onReload.add(check);
    const { user, session } = person;
    const unwatch = session && this.#options.tokens.watchSignOut(user, session.signOutMs, onEnded);
    return () => {
      this.#onReload.delete(check);
      unwatch?.();
    };
  }
}

/** Node decodes header bytes as Latin-1. */
export function decodeHeader(text: string): string {
  return Buffer.from(text, 'latin1').toString();
}

const AGAIN = 'sign in again with: carillon login';

export const INVALID_SESSION: AuthFailure = {
  code: 'session-ended',
  reason: 'its session is invalid',
  advice: `the session is not valid on this server: ${AGAIN}`,
};
const WRONG_PROXY_SECRET: AuthFailure = {
  code: 'proxy-refused',
  reason: 'its Carillon-Proxy-Secret header is missing or wrong',
  advice: 'the proxy must send the shared secret in the Carillon-Proxy-Secret header',
};
const WRONG_PROXY_HEADERS: AuthFailure = {
  code: 'proxy-refused',
  reason: 'its user or groups header is repeated or invalid',
  advice: `the proxy must send one user header of ${USER_NAME_SYNTAX}, and at most one groups header, both in UTF-8`,
};

export function sessionExpired(user: string, expiresMs: number): AuthFailure {
  return {
    code: 'session-expired',
    reason: `the session of ${user} has expired`,
    advice: `the session of ${user} expired at ${writeInstant(expiresMs)}: ${AGAIN}`,
  };
}

export function sessionEnded(user: string): AuthFailure {
  return {
    code: 'session-ended',
    reason: `the session of ${user} was ended`,
    advice: `the session of ${user} was ended, or its permissions have changed: ${AGAIN}`,
  };
}

export function noRole(user: string): AuthFailure {
  return {
    code: 'no-role',
    reason: `${user} has no role`,
    advice: `${user} is not in any group that has a role on this cluster: ask an admin for access, then sign in again`,
  };
}

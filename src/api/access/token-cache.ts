/** Caches tokens and sign-outs to avoid a disk read per request. Reloads when any record changes. */
import type { RecordRow } from '../../scheduler/state/model/record-rows.ts';
import type { Backend } from '../backend.ts';

export type Token = RecordRow<'token'>;
type SignOut = RecordRow<'sign-out'>;
type Source = Pick<Backend, 'tokens' | 'listen' | 'catchUp'>;

export class TokenCache {
  readonly #backend: Source;
  readonly #readSignOuts: () => Promise<readonly SignOut[]>;
  #signOuts: ReadonlyMap<string, SignOut> = new Map();
  #byHash: ReadonlyMap<string, Token> = new Map();
  /** The cache reflects all record changes at least up to this Raft log index. */
  #index = 0;
  #isListening = false;
  #isStale = true;
  #reading: Promise<void> | null = null;
  #catchingUp: Promise<void> = Promise.resolve();
  #next: Promise<void> | null = null;
  /** Maps the revocation callback of each waiting request to the check of whether it is revoked. */
  readonly #watchers = new Map<() => void, () => boolean>();
  /** The hashes of expiring tokens that were presented since the last `takeUsed`. */
  readonly #used = new Set<string>();
  /** The token hash of each open stream and waiting request. */
  readonly #watched = new Map<() => void, string>();

  constructor(backend: Source, readSignOuts = async (): Promise<readonly SignOut[]> => []) {
    this.#readSignOuts = readSignOuts;
    this.#backend = backend;
  }

  /** On a miss, catches up with the leader to find a token just created elsewhere. Throws if that fails. */
  async find(hash: string): Promise<Token | undefined> {
    const known = await this.findLocal(hash);
    if (known !== undefined) return known;
    await this.#catchUp();
    this.#isStale = true;
    return this.findLocal(hash);
  }

  /** Coalesces catch-ups. Callers wait for the next one, since the one in flight may have started too early. */
  #catchUp(): Promise<void> {
    this.#next ??= this.#catchingUp.then(() => {
      this.#next = null;
      const catchingUp = this.#backend.catchUp();
      this.#catchingUp = catchingUp.catch(() => {});
      return catchingUp;
    });
    return this.#next;
  }

  /** Looks only at this server's state. */
  async findLocal(hash: string): Promise<Token | undefined> {
    if (this.#isStale) await this.#read();
    // The read in flight may be the first, or bring a new token.
    if (!this.#byHash.has(hash)) await this.#reading;
    const token = this.#byHash.get(hash);
    if (token !== undefined) this.markUsed(token);
    return token;
  }

  markUsed({ value: { hash, expiresMs } }: Token): void {
    if (expiresMs !== undefined) this.#used.add(hash);
  }

  /** Returns the hashes of the tokens used since the last call. An idle stream uses its token too. */
  takeUsed(): ReadonlySet<string> {
    const used = new Set([...this.#used, ...this.#watched.values()]);
    this.#used.clear();
    return used;
  }

  /** The number of streams and waiting requests that the token has open on this server. */
  connectionsOf(name: string): number {
    return [...this.#watched.values()].filter((hash) => this.#byHash.get(hash)?.name === name).length;
  }

  /** Calls `onRevoked` when this server learns that the token is gone. Returns a function that stops watching. */
  watch(hash: string, onRevoked: () => void): () => void {
    this.#watched.set(onRevoked, hash);
    return this.#watch(() => !this.#byHash.has(hash), onRevoked);
  }

  async signOuts(): Promise<readonly SignOut[]> {
    if (this.#isStale) await this.#read();
    return [...this.#signOuts.values()];
  }

  /** The cluster time at which the person's sessions were last ended, or 0. Looks only at this server's state. */
  async signOutMs(user: string): Promise<number> {
    if (this.#isStale) await this.#read();
    // The read in flight may be the first, and an empty cache would accept every session.
    await this.#reading;
    return this.#signOutMs(user);
  }

  #signOutMs(user: string): number {
    return this.#signOuts.get(user.toLowerCase())?.modifiedMs ?? 0;
  }

  /** Like `watch`, for a sign-out after `sinceMs`. */
  watchSignOut(user: string, sinceMs: number, onEnded: () => void): () => void {
    return this.#watch(() => this.#signOutMs(user) > sinceMs, onEnded);
  }

  #watch(isRevoked: () => boolean, onRevoked: () => void): () => void {
    this.#watchers.set(onRevoked, isRevoked);
    if (this.#isStale) this.#readForWatchers();
    else if (isRevoked()) onRevoked();
    return () => {
      this.#watchers.delete(onRevoked);
      this.#watched.delete(onRevoked);
    };
  }

  /** Ignores a failed read: the cache stays stale, and each waiting request checks its token again at the end. */
  #readForWatchers(): void {
    if (this.#watchers.size > 0) this.#read().catch(() => {});
  }

  /** Reloads after a write through this server, so that its client sees the change immediately. */
  async renew(): Promise<void> {
    this.#isStale = true;
    await this.#read();
  }

  async #read(): Promise<void> {
    if (!this.#isListening) {
      this.#isListening = true;
      // Stays subscribed for the lifetime of the node.
      this.#backend.listen(({ jobs, nodes, cluster }) => {
        // A snapshot may have replaced the state, which becomes readable only a moment later.
        const isOther = jobs === 'all' && nodes && cluster;
        if (isOther || (cluster && this.#backend.tokens.recordsIndex() !== this.#index)) this.#isStale = true;
        if (this.#isStale) this.#readForWatchers();
      });
    }
    // A read in flight may have missed the change.
    while (this.#isStale) {
      if (this.#reading !== null) await this.#reading;
      else await this.#readOnce();
    }
  }

  async #readOnce(): Promise<void> {
    this.#isStale = false;
    this.#index = this.#backend.tokens.recordsIndex();
    this.#reading = Promise.all([this.#backend.tokens.list(), this.#readSignOuts()])
      .then(
        ([tokens, signOuts]) => {
          this.#signOuts = new Map(signOuts.map((row) => [row.name, row]));
          this.#byHash = new Map(tokens.map((token) => [token.value.hash, token]));
          for (const [onRevoked, isRevoked] of this.#watchers) if (isRevoked()) onRevoked();
        },
        (error: unknown) => {
          this.#isStale = true;
          throw error;
        },
      )
      .finally(() => {
        this.#reading = null;
      });
    await this.#reading;
  }
}

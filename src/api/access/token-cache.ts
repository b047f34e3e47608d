/** Caches tokens by hash to avoid a disk read per request. Reloads when a record (token, secret, calendar) changes. */
import type { RecordRow } from '../../scheduler/state/model/record-rows.ts';
import type { Backend } from '../backend/backend.ts';

export type Token = RecordRow<'token'>;
type Source = Pick<Backend, 'tokens' | 'recordsIndex' | 'listen' | 'catchUp'>;

export class TokenCache {
  readonly #backend: Source;
  #byHash: ReadonlyMap<string, Token> = new Map();
  /** The cache reflects all record changes at least up to this Raft log index. */
  #index = 0;
  #isListening = false;
  #isStale = true;
  #reading: Promise<void> | null = null;
  #catchingUp: Promise<void> = Promise.resolve();
  #next: Promise<void> | null = null;
  /** Maps the revocation callback of each waiting request to the hash of its token. */
  readonly #watchers = new Map<() => void, string>();

  constructor(backend: Source) {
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
    return this.#byHash.get(hash);
  }

  /** Calls `onRevoked` when this server learns that the token is gone. Returns a function that stops watching. */
  watch(hash: string, onRevoked: () => void): () => void {
    this.#watchers.set(onRevoked, hash);
    if (this.#isStale) this.#readForWatchers();
    else if (!this.#byHash.has(hash)) onRevoked();
    return () => void this.#watchers.delete(onRevoked);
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
        if (isOther || (cluster && this.#backend.recordsIndex() !== this.#index)) this.#isStale = true;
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
    this.#index = this.#backend.recordsIndex();
    this.#reading = this.#backend
      .tokens()
      .then(
        (tokens) => {
          this.#byHash = new Map(tokens.map((token) => [token.value.hash, token]));
          for (const [onRevoked, hash] of this.#watchers) if (!this.#byHash.has(hash)) onRevoked();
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

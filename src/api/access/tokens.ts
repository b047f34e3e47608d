/**
 * The tokens of the state by their hashes, in memory. They are read again after a change of any record, so a call costs no look at
 * the disk, and a server at which nobody brings a token reads none.
 */
import type { RecordRow } from '../../scheduler/state/records.ts';
import type { Backend } from '../backend/backend.ts';

export type Token = RecordRow<'token'>;
type Source = Pick<Backend, 'tokens' | 'recordsIndex' | 'listen' | 'catchUp'>;

export class Tokens {
  readonly #backend: Source;
  #byHash: ReadonlyMap<string, Token> = new Map();
  /** Of the last change of a record that these tokens have, or an earlier one. */
  #index = 0;
  #isListening = false;
  #isStale = true;
  #reading: Promise<void> | null = null;
  #asking: Promise<void> = Promise.resolve();
  #next: Promise<void> | null = null;
  /** One for each waiting request, with the hash of its token. */
  readonly #watchers = new Map<() => void, string>();

  constructor(backend: Source) {
    this.#backend = backend;
  }

  /** A token that another server has just made is found too. Throws if nobody can say whether there is one. */
  async find(hash: string): Promise<Token | undefined> {
    const known = await this.look(hash);
    if (known !== undefined) return known;
    await this.#newest();
    this.#isStale = true;
    return this.look(hash);
  }

  /** One question at a time, however many bring a token that nobody knows. The one that is under way may have begun too early. */
  #newest(): Promise<void> {
    this.#next ??= this.#asking.then(() => {
      this.#next = null;
      const asking = this.#backend.catchUp();
      this.#asking = asking.catch(() => {});
      return asking;
    });
    return this.#next;
  }

  /** As far as this server knows. */
  async look(hash: string): Promise<Token | undefined> {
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

  /** After a failed read the tokens stay stale, and the check at the end of each wait reads them again. */
  #readForWatchers(): void {
    if (this.#watchers.size > 0) this.#read().catch(() => {});
  }

  /** After a change by this server, whose client may rely on it at once. */
  async renew(): Promise<void> {
    this.#isStale = true;
    await this.#read();
  }

  async #read(): Promise<void> {
    if (!this.#isListening) {
      this.#isListening = true;
      // As long as the node runs.
      this.#backend.listen(({ jobs, nodes, cluster }) => {
        // Another state may have taken the place of this one, and be readable a moment later.
        const isOther = jobs === 'all' && nodes && cluster;
        if (isOther || (cluster && this.#backend.recordsIndex() !== this.#index)) this.#isStale = true;
        if (this.#isStale) this.#readForWatchers();
      });
    }
    // A reading that is under way may have missed the change.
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

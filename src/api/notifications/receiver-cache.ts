/** Keeps the stored receivers decrypted in a server's memory, so that it can also send without a quorum. */
import type { SecretBox } from '../../cluster/secret-box.ts';
import { type ReceiverOptions, type StoredReceiver, sealedName } from '../../messages/stored-receivers.ts';
import type { Backend } from '../backend.ts';

type Source = Pick<Backend, 'notifications' | 'tokens'>;

export class ReceiverCache {
  readonly #box: SecretBox | undefined;
  readonly #onChange: (receivers: readonly StoredReceiver[]) => void;
  /** The leader may want to send before the node has finished starting. */
  readonly #backend = Promise.withResolvers<Source>();
  /** The log index of the last record change that the cache reflects. */
  #index = 0;
  #reading: Promise<void> = Promise.resolve();
  #next: Promise<void> | null = null;

  constructor(box: SecretBox | undefined, onChange: (receivers: readonly StoredReceiver[]) => void) {
    this.#box = box;
    this.#onChange = onChange;
  }

  start(backend: Source): void {
    this.#backend.resolve(backend);
    // The state is unreadable while a snapshot replaces it. The next use tries again.
    this.load().catch(() => {});
  }

  /** Reads the receivers, unless the cache is at `recordsIndex`. A read in flight may be too old, so callers share the next. */
  load(recordsIndex?: number): Promise<void> {
    if (recordsIndex === this.#index) return Promise.resolve();
    this.#next ??= this.#reading.then(() => {
      this.#next = null;
      const reading = this.#read();
      this.#reading = reading.catch(() => {});
      return reading;
    });
    return this.#next;
  }

  async #read(): Promise<void> {
    const backend = await this.#backend.promise;
    const index = backend.tokens.recordsIndex();
    const rows = await backend.notifications.receivers();
    this.#onChange(
      rows.map(({ name, value: { sealed, ...route } }) => {
        const text = this.#box?.open(sealedName(name), sealed);
        return { ...route, name, options: text === undefined ? undefined : (JSON.parse(text) as ReceiverOptions) };
      }),
    );
    this.#index = index;
  }
}

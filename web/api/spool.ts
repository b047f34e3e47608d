/**
 * Collects a large download on disk. It uses IndexedDB, because the browser's file APIs and service workers are not
 * available over plain HTTP. A blob that is read from there refers to a file, and takes no memory.
 */

const PREFIX = 'carillon-spool-';
const STORE = 'parts';
/** A smaller download never touches the disk. */
const BUFFER_LENGTH_MAX = 4_000_000;

export class Spool {
  #buffer = '';
  #database: IDBDatabase | undefined;

  /** Rejects if the browser has no space. */
  async write(text: string): Promise<void> {
    this.#buffer += text;
    if (this.#buffer.length < BUFFER_LENGTH_MAX) return;
    this.#database ??= await this.#open();
    const transaction = this.#database.transaction(STORE, 'readwrite');
    transaction.objectStore(STORE).add(new Blob([this.#buffer]));
    this.#buffer = '';
    await new Promise((resolve, reject) => {
      transaction.oncomplete = resolve;
      transaction.onabort = () => reject(transaction.error);
    });
  }

  /** The blob can be read until `discard`. */
  async toBlob(type: string): Promise<Blob> {
    const parts =
      this.#database && (await resultOf<Blob[]>(this.#database.transaction(STORE).objectStore(STORE).getAll()));
    return new Blob([...(parts ?? []), this.#buffer], { type });
  }

  discard(): void {
    this.#buffer = '';
    if (this.#database === undefined) return;
    this.#database.close();
    indexedDB.deleteDatabase(this.#database.name);
  }

  async #open(): Promise<IDBDatabase> {
    // Remove what crashed tabs have left. The browser delays the deletion of a database that is still in use.
    for (const { name } of await indexedDB.databases()) if (name?.startsWith(PREFIX)) indexedDB.deleteDatabase(name);
    const request = indexedDB.open(`${PREFIX}${Math.random()}`);
    request.onupgradeneeded = () => request.result.createObjectStore(STORE, { autoIncrement: true });
    addEventListener('pagehide', () => this.discard());
    return resultOf(request);
  }
}

function resultOf<Result>(request: IDBRequest<Result>): Promise<Result> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

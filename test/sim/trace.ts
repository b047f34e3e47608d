import { createHash, type Hash } from 'node:crypto';

/** Lines kept for the report of a failure. */
const KEPT_LINES = 40;
const HASH_LENGTH = 16 * 1024;

/**
 * What happened, as text, one line an event: the last lines for people, a hash over all of them to prove that the same
 * seed tells the same story, and everything to `sink` where somebody wants to read it.
 */
export class Trace {
  /** Counted here because a seed's trace includes those of its trials and successor clusters. */
  readonly #nowMs: () => number;
  readonly #sink: ((line: string) => void) | undefined;
  readonly #hash: Hash = createHash('sha256');
  readonly #kept: string[] = [];
  #next = 0;
  #lastMs = -1;
  /** Most lines tell of the same instant as the one before. */
  #time = '';
  /** Hashing many lines at once costs a fraction. */
  #unhashed = '';

  constructor(nowMs: () => number, sink?: (line: string) => void) {
    this.#nowMs = nowMs;
    this.#sink = sink;
  }

  add(node: string, what: string): void {
    const nowMs = this.#nowMs();
    if (nowMs !== this.#lastMs) {
      this.#lastMs = nowMs;
      this.#time = nowMs.toFixed(3);
    }
    this.append(`${this.#time} ${node} ${what}\n`);
  }

  /** A line of another world, whose story belongs to this one. */
  append(line: string): void {
    this.#unhashed += line;
    if (this.#unhashed.length >= HASH_LENGTH) this.#hashRest();
    this.#kept[this.#next % KEPT_LINES] = line;
    this.#next += 1;
    this.#sink?.(line);
  }

  /** Of everything so far; may be asked for again. */
  digest(): string {
    this.#hashRest();
    return this.#hash.copy().digest('hex').slice(0, 16);
  }

  #hashRest(): void {
    this.#hash.update(this.#unhashed);
    this.#unhashed = '';
  }

  /** Oldest first. */
  lastLines(): string {
    const at = this.#next % KEPT_LINES;
    return [...this.#kept.slice(at), ...this.#kept.slice(0, at)].join('');
  }
}

/** What is wrong between this node and NATS, in words: which connection has none and why, or whose frames are refused. */
import type { Check } from '../../api/health-checks.ts';

/** Nodes speak every few seconds. */
const REFUSED_MS = 15_000;

export class NatsHealth {
  /** By the purpose of the connection. */
  readonly #problems = new Map<string, string>();
  #refused: { readonly why: string; readonly atMs: number } | null = null;

  /** Null: the connection is there again. */
  hearProblem(purpose: string, problem: string | null): void {
    if (problem === null) this.#problems.delete(purpose);
    else this.#problems.set(purpose, problem);
  }

  /** Why the connection of this purpose is away; undefined: it is not. */
  problemOf(purpose: string): string | undefined {
    return this.#problems.get(purpose);
  }

  /** `nowMs`: monotonic. */
  hearRefused(why: string, nowMs: number): void {
    this.#refused = { why, atMs: nowMs };
  }

  check(nowMs: number): Check {
    const problems = [...this.#problems].map(([purpose, problem]) => `${purpose}: ${problem}`);
    if (problems.length > 0) return { name: 'nats', isOk: false, detail: problems.join('; ') };
    const isRefusing = this.#refused !== null && nowMs - this.#refused.atMs < REFUSED_MS;
    return { name: 'nats', isOk: true, detail: isRefusing ? `frames are refused: ${this.#refused?.why}` : '' };
  }
}

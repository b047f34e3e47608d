/** The NATS health check: reports failed connections and recently rejected frames. */
import type { Check } from '../../../api/health-checks.ts';

/** Nodes send every few seconds, so an ongoing problem recurs within this time. */
const REFUSED_MS = 15_000;

export class NatsHealth {
  /** Keyed by the connection's purpose. */
  readonly #problems = new Map<string, string>();
  #refused: { readonly why: string; readonly atMs: number } | null = null;

  /** A null `problem` means reconnected. */
  onProblem(purpose: string, problem: string | null): void {
    if (problem === null) this.#problems.delete(purpose);
    else this.#problems.set(purpose, problem);
  }

  /** Returns why the connection is down, or undefined if it is up. */
  problemOf(purpose: string): string | undefined {
    return this.#problems.get(purpose);
  }

  /** `nowMs` is monotonic. */
  onRefused(why: string, nowMs: number): void {
    this.#refused = { why, atMs: nowMs };
  }

  check(nowMs: number): Check {
    const problems = [...this.#problems].map(([purpose, problem]) => `${purpose}: ${problem}`);
    if (problems.length > 0) return { name: 'nats', isOk: false, detail: problems.join('; ') };
    const isRefusing = this.#refused !== null && nowMs - this.#refused.atMs < REFUSED_MS;
    return { name: 'nats', isOk: true, detail: isRefusing ? `frames are refused: ${this.#refused?.why}` : '' };
  }
}

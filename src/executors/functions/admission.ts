/**
 * Admission control for function calls. Waking a thread costs more than a short call, and only one call per core can
 * make progress, so the number of recently started (*young*) calls is limited. A call that runs longer is waiting or
 * doing heavy work, so others may then start alongside it, up to `runningMax`.
 */

export interface AdmissionOptions {
  readonly runningMax: number;
  readonly youngMax: number;
}

export class Admission<Call> {
  readonly #options: AdmissionOptions;
  readonly #waiting = new Set<Call>();
  readonly #running = new Set<Call>();
  #young = new Set<Call>();

  constructor(options: AdmissionOptions) {
    this.#options = options;
  }

  get running(): number {
    return this.#running.size;
  }

  /** True if calls are waiting only because of `youngMax`. */
  get isHeldByYoung(): boolean {
    return this.#waiting.size > 0 && this.#running.size < this.#options.runningMax;
  }

  add(call: Call): void {
    this.#waiting.add(call);
  }

  take(): Call | undefined {
    const { runningMax, youngMax } = this.#options;
    if (this.#running.size >= runningMax || this.#young.size >= youngMax) return undefined;
    const [call] = this.#waiting;
    if (call === undefined) return undefined;
    this.#waiting.delete(call);
    this.#running.add(call);
    this.#young.add(call);
    return call;
  }

  age(): void {
    this.#young = new Set();
  }

  remove(call: Call): void {
    this.#waiting.delete(call);
    this.#young.delete(call);
    this.#running.delete(call);
  }
}

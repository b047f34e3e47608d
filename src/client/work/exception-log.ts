/** Logs the exceptions of a worker's handler, at a limited rate. The output of each run has its own in any case. */
import type { Clock, Timer } from '../../base/clock.ts';
import { MINUTE_MS } from '../../base/time-units.ts';

const PER_MINUTE_MAX = 10;
const CHARACTERS_MAX = 10_000;

export class ExceptionLog {
  readonly #queues: string;
  readonly #clock: Clock;
  readonly #print: (text: string) => void;
  #count = 0;
  #timer: Timer | undefined;

  constructor(queues: string, clock: Clock, print: (text: string) => void) {
    this.#queues = queues;
    this.#clock = clock;
    this.#print = print;
  }

  add(text: string): void {
    this.#timer ??= this.#clock.after(MINUTE_MS, () => this.flush());
    this.#count += 1;
    if (this.#count <= PER_MINUTE_MAX) this.#print(text.slice(0, CHARACTERS_MAX));
  }

  /** Ends the current minute, and reports how many exceptions were omitted in it. */
  flush(): void {
    const omitted = this.#count - PER_MINUTE_MAX;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#count = 0;
    if (omitted > 0)
      this.#print(`further failed attempts of ${this.#queues}: ${omitted}; see the output of their runs`);
  }
}

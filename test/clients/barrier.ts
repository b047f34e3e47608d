/** Lets the scenes of one scenario share a fault, such as the kill of a server. */
export class Barrier {
  #parties: number;
  #waiting: ((done: Promise<unknown>) => void)[] = [];
  #action: () => Promise<unknown> = async () => {};

  constructor(parties: number) {
    this.#parties = parties;
  }

  /** Once all parties have arrived, runs the action of the last one, and settles as that does. */
  async arrive(action: () => Promise<unknown>): Promise<void> {
    this.#action = action;
    await new Promise((resolve) => {
      this.#waiting.push(resolve);
      this.#openIfComplete();
    });
  }

  /** A scene has ended or failed, so the others no longer wait for it. */
  leave(): void {
    this.#parties -= 1;
    this.#openIfComplete();
  }

  #openIfComplete(): void {
    if (this.#waiting.length === 0 || this.#waiting.length < this.#parties) return;
    const done = this.#action();
    for (const resolve of this.#waiting.splice(0)) resolve(done);
  }
}

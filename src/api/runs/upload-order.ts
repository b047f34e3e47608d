import { pause } from '../../base/system-clock.ts';

/** Keeps pipelined requests for a job in order while a payload is compressed and uploaded. */
export class UploadOrder {
  /** By job name. Resolves in the turn after its last upload, by when that request has been submitted. */
  readonly #last = new Map<string, Promise<void>>();

  /** Submit the request in the turn in which this resolves. */
  async wait(job: string, upload?: Promise<unknown>): Promise<void> {
    const earlier = this.#last.get(job);
    if (upload === undefined) return earlier;
    // The pause lets the requests without an upload go first.
    const turn = Promise.allSettled([upload, earlier?.then(pause)]);
    const last = turn.then(pause).then(() => {
      if (this.#last.get(job) === last) this.#last.delete(job);
    });
    this.#last.set(job, last);
    await turn;
  }
}

/**
 * Limits the large results and outputs on their way to a disk, which could otherwise fill it between two measurements.
 * A write counts against the spare space until the measurements must have seen it.
 */

/** Smaller writes need no budget, so that ordinary runs always finish. */
export const UNBUDGETED_BYTES_MAX = 4 * 1024;
/** A result is stored in the log and the state, and LevelDB copies it when it flushes and when it compacts. */
const COPIES = 4;
/** Measurements are a second apart, and up to two seconds old when the leader uses them. */
const MEASUREMENTS = 4;

export class WriteBudget {
  #spareBytes = 0;
  /** The space taken after each recent measurement, newest first. */
  #takenBytes: [number, ...number[]] = [0];

  measured(spareBytes: number): void {
    this.#spareBytes = spareBytes;
    this.#takenBytes = [0, ...this.#takenBytes.slice(0, MEASUREMENTS - 1)];
  }

  /** Whether the last measurement has seen every write. */
  get isSettled(): boolean {
    return this.#takenBytes.every((taken) => taken === 0);
  }

  fits(bytes: number, copies = COPIES, marginBytes = 0): boolean {
    return this.#takenBytes.reduce((sum, taken) => sum + taken, copies * bytes + marginBytes) <= this.#spareBytes;
  }

  take(bytes: number, copies = COPIES): void {
    this.#takenBytes[0] += copies * bytes;
  }
}

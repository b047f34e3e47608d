/** Collects what attempts have to report, as much as fits in one request or line. */
import type { WorkProgress } from '../../jobs/runs/progress.ts';
import type { Attempt } from './attempt.ts';

/** JSON size limits, because servers reject large bodies and lines. The rest is sent later; a larger end goes alone. */
const OUTPUT_BYTES_MAX = 250_000;
const END_BYTES_MAX = 300_000;
/** The size of an escaped control character in JSON. */
const CHARACTER_BYTES_MAX = 6;

interface Taken {
  readonly attempt: Attempt;
  readonly output: string;
  readonly progress: WorkProgress | null;
}

export class Reports {
  /** The attempts whose ends are included. */
  readonly ended: Attempt[] = [];
  readonly #endsMax: number;
  readonly #taken: Taken[] = [];
  #items = '';
  #outputBytes = 0;
  #endBytes = 0;

  constructor(endsMax = Number.POSITIVE_INFINITY) {
    this.#endsMax = endsMax;
  }

  /** The `runs` of the request. */
  get json(): string {
    return `[${this.#items}]`;
  }

  /** Lists the attempt, with its end only once all its output has been taken. Returns false if something is left. */
  add(attempt: Attempt): boolean {
    let item = `{"execution":${JSON.stringify(attempt.execution)}`;
    if (attempt.output !== '' || attempt.progress !== null) item += this.#takeOutput(attempt);
    const { end } = attempt;
    let isComplete = attempt.output === '' && attempt.progress === null;
    if (end !== null && isComplete) {
      const endBytes = this.#endBytes + Buffer.byteLength(end);
      isComplete = (endBytes <= END_BYTES_MAX || this.ended.length === 0) && this.ended.length < this.#endsMax;
      if (isComplete) {
        this.#endBytes = endBytes;
        this.ended.push(attempt);
        item += `,${end}`;
      }
    }
    this.#items += this.#items === '' ? `${item}}` : `,${item}}`;
    return isComplete;
  }

  /** Puts output and progress back after a failed request. */
  undo(): void {
    for (const { attempt, output, progress } of this.#taken) {
      attempt.output = output + attempt.output;
      attempt.progress ??= progress;
    }
  }

  #takeOutput(attempt: Attempt): string {
    const length = Math.floor((OUTPUT_BYTES_MAX - this.#outputBytes) / CHARACTER_BYTES_MAX);
    if (length <= 0) return '';
    // Half of a surrogate pair would arrive as a replacement character.
    const isInPair = (attempt.output.codePointAt(length - 1) ?? 0) > 0xffff;
    const output = attempt.output.slice(0, isInPair ? length + 1 : length);
    const { progress } = attempt;
    attempt.output = attempt.output.slice(output.length);
    attempt.progress = null;
    this.#taken.push({ attempt, output, progress });
    const members =
      (output === '' ? '' : `,"output":${JSON.stringify(output)}`) +
      (progress === null ? '' : `,"progress":${JSON.stringify(progress)}`);
    this.#outputBytes += Buffer.byteLength(members);
    return members;
  }
}

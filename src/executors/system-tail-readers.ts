import type { WorkProgress } from '../jobs/runs/progress.ts';
import type { OutputPart, OutputRange } from './executor.ts';

/** Output written within this interval is sent to a reader in one response. */
const POLL_MS = 50;
/** Limit on waiting readers. Any further ones get an immediate response with whatever is available. */
const WAITING_MAX = 1_000;
/** Minimum interval between responses that carry only progress. */
const PROGRESS_MS = 1_000;

export interface LiveOutput {
  readonly totalBytes: number;
  readonly progress: WorkProgress | null;
  readFrom(from: number, bytesMax: number): OutputPart | Promise<OutputPart>;
}

interface Waiting {
  readonly wanted: OutputRange;
  readonly output: LiveOutput;
  readonly progress: WorkProgress | null;
  readonly progressFromMs: number;
  readonly untilMs: number;
  readonly answer: (part: OutputPart) => void;
}

/** Serves the output of running attempts by long polling, so a slow reader blocks neither the run nor others. */
export class TailReaders {
  readonly #outputOf: (execution: string) => LiveOutput | undefined;
  readonly #waiting = new Set<Waiting>();
  #timer: NodeJS.Timeout | null = null;

  constructor(outputOf: (execution: string) => LiveOutput | undefined) {
    this.#outputOf = outputOf;
  }

  read(wanted: OutputRange, answer: (part: OutputPart | null) => void): void {
    const output = this.#outputOf(wanted.execution);
    if (output === undefined) return answer(null);
    const { progress } = output;
    const nowMs = performance.now();
    const times = { progressFromMs: nowMs + PROGRESS_MS, untilMs: nowMs + wanted.waitMs };
    const waiting = { wanted, output, progress, ...times, answer };
    const isFull = output.totalBytes - wanted.from >= wanted.bytesMax;
    if (isFull || wanted.waitMs <= 0 || this.#waiting.size >= WAITING_MAX) return respond(waiting);
    this.#waiting.add(waiting);
    this.#timer ??= setTimeout(() => this.#poll(), POLL_MS);
  }

  #poll(): void {
    const nowMs = performance.now();
    for (const waiting of this.#waiting) {
      const { wanted, output, progress, progressFromMs, untilMs } = waiting;
      const isOver = this.#outputOf(wanted.execution) !== output;
      const hasUpdate = output.totalBytes > wanted.from || (output.progress !== progress && nowMs >= progressFromMs);
      if (!hasUpdate && !isOver && nowMs < untilMs) continue;
      this.#waiting.delete(waiting);
      respond(waiting);
    }
    this.#timer = this.#waiting.size === 0 ? null : setTimeout(() => this.#poll(), POLL_MS);
  }
}

function respond({ wanted, output, answer }: Waiting): void {
  void Promise.resolve(output.readFrom(wanted.from, wanted.bytesMax)).then((part) => {
    const { progress } = output;
    answer(progress === null ? part : { ...part, progress });
  });
}

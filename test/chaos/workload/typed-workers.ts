/** Workers of the TypeScript library that run in this process. Their handler saves checkpoints and records each attempt. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Connection } from '../../../src/client/connection.ts';
import type { HandlerContext } from '../../../src/client/work/handler.ts';
import { EXACT_MS, type TypedAttempt } from '../checks/check-typed-work.ts';
import { fingerprint } from './texts.ts';

export const TYPED_JOB = 'media';

export interface TypedPayload {
  /** Starts with the item's tag. */
  readonly text: string;
  /** How its first delivery fails. */
  readonly failure?: 'backoff' | 'exact' | undefined;
}

export interface TypedWorker {
  readonly running: () => number;
  readonly setSlots: (slots: number) => Promise<void>;
  /** Hands the running attempts back. */
  readonly close: () => Promise<void>;
}

const WORK_MS = 100;

export class TypedWorkers {
  /** While this is true, attempts do not finish. */
  isHolding = false;
  readonly #client: Connection;
  readonly #attempts: TypedAttempt[];
  #saves = 0;

  constructor(client: Connection, attempts: TypedAttempt[]) {
    this.#client = client;
    this.#attempts = attempts;
  }

  start(types: readonly string[], initialSlots: number): TypedWorker {
    let slots = initialSlots;
    const signals = new Set<AbortSignal>();
    const running = (): number => [...signals].filter(({ aborted }) => !aborted).length;
    const handler = (payload: TypedPayload, context: HandlerContext<number>): Promise<void> => {
      signals.add(context.signal);
      const state = { types, slots, running: running() };
      return this.#handle(payload, context, state).finally(() => signals.delete(context.signal));
    };
    const worker = this.#client.work(TYPED_JOB, handler, { types, slots, logErrors: false });
    const setSlots = async (wanted: number): Promise<void> => {
      await worker.setSlots(wanted);
      slots = wanted;
    };
    return { running, setSlots, close: () => worker.close({ timeout: 0 }) };
  }

  async #handle(payload: TypedPayload, context: HandlerContext<number>, worker: TypedAttempt['worker']): Promise<void> {
    const { run, attempt, fence, type, retriesUsed, checkpoint, signal } = context;
    const [tag = ''] = payload.text.split(' ');
    const isFirst = !this.#attempts.some((earlier) => earlier.tag === tag);
    const seen: TypedAttempt = {
      ...{ tag, run, attempt, fence, type, retriesUsed, checkpoint, worker },
      ...{ payload: fingerprint(payload.text), startMs: performance.now(), saves: [], hasSucceeded: false },
    };
    this.#attempts.push(seen);
    await this.#save(seen, context);
    do await pause(WORK_MS, undefined, { signal });
    while (this.isHolding);
    await this.#save(seen, context);
    if (isFirst && payload.failure !== undefined)
      context.fail(payload.failure, payload.failure === 'exact' ? { retry: EXACT_MS, exact: true } : {});
    seen.hasSucceeded = true;
  }

  async #save({ saves }: TypedAttempt, context: HandlerContext<number>): Promise<void> {
    const save = { value: ++this.#saves, isAcknowledged: false };
    saves.push(save);
    await context.save(save.value);
    save.isAcknowledged = true;
  }
}

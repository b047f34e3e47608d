/** A child's side of its attempts' checkpoints. The supervisor writes them, so that a save outlives a crash. */
import { CodedError } from '../../base/errors.ts';
import { type Checkpoints, newWaiter, type Waiter } from '../work/checkpoints.ts';
import type { FromChild, ToChild } from './messages.ts';

export class RelayedCheckpoints {
  readonly #send: (message: FromChild) => void;
  /** By attempt: the newest save, while the channel is congested. */
  readonly #unsent = new Map<string, string>();
  readonly #waiters = new Map<number, Waiter>();
  #requests = 0;

  constructor(send: (message: FromChild) => void) {
    this.#send = send;
  }

  /** `onStaged` must lead to `takeUnsent`. */
  open(execution: string, onStaged: () => void): Checkpoints {
    return {
      stage: (json) => {
        this.#unsent.set(execution, json);
        onStaged();
      },
      flush: () => {
        const waiter = newWaiter();
        this.#requests += 1;
        this.#waiters.set(this.#requests, waiter);
        this.#send({ carillon: 'flush', execution, request: this.#requests, checkpoint: this.takeUnsent(execution) });
        return waiter.promise;
      },
      close: () => undefined,
      drop: () => {},
    };
  }

  takeUnsent(execution: string): string | undefined {
    const json = this.#unsent.get(execution);
    this.#unsent.delete(execution);
    return json;
  }

  onFlushed({ request, error }: Extract<ToChild, { readonly carillon: 'flushed' }>): void {
    const waiter = this.#waiters.get(request);
    this.#waiters.delete(request);
    if (error === undefined) waiter?.resolve();
    else waiter?.reject(new CodedError(error.code, error.message, { reason: error.reason }));
  }
}

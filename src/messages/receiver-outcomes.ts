/** Remembers how the latest delivery attempts to each receiver have ended on this server. */
import type { DeliveryFailure } from './notification.ts';

/** Other servers read it. It omits the error, which may contain a job's name. */
export interface ReceiverOutcome {
  readonly name: string;
  readonly atMs: number;
  /** When the first of the failures in a row ended. Absent after a success. */
  readonly failingSinceMs?: number;
  readonly status?: number | undefined;
  /** The failed notification is not retried. */
  readonly isFinal?: boolean | undefined;
}

/** Stands for all email addresses, which share the server in this setting. */
export const MAIL_SERVER = '--mail-host';

interface Configured {
  readonly receivers: ReadonlyMap<string, unknown>;
  readonly mail: object | null;
}

export function isConfigured({ receivers, mail }: Configured, name: string): boolean {
  return name === MAIL_SERVER ? mail !== null : receivers.has(name);
}

export class ReceiverOutcomes {
  readonly #config: () => Configured;
  readonly #latest = new Map<string, ReceiverOutcome>();

  constructor(config: () => Configured) {
    this.#config = config;
  }

  record(receiver: string, failure: DeliveryFailure | null, atMs: number): void {
    const name = receiver.includes('@') ? MAIL_SERVER : receiver;
    // A rejected address says nothing about the other addresses.
    if (!isConfigured(this.#config(), name) || (name === MAIL_SERVER && failure?.isFinal)) return;
    const { failingSinceMs = atMs } = this.#latest.get(name) ?? {};
    const failed = failure && { failingSinceMs, status: failure.status, isFinal: failure.isFinal };
    this.#latest.set(name, { name, atMs, ...failed });
  }

  /** Also forgets removed receivers. */
  list(): readonly ReceiverOutcome[] {
    for (const name of this.#latest.keys()) if (!isConfigured(this.#config(), name)) this.#latest.delete(name);
    return [...this.#latest.values()];
  }
}

/** Reads a job's fires: the API's records of whether each scheduled time ran, was skipped or was missed. */
import { callJson, type HttpConnection } from './http-client.ts';

export interface Fire {
  /** A range has `first` and `last`; a single time has `scheduled_at`. */
  readonly first?: string;
  readonly last?: string;
  readonly scheduled_at?: string;
  readonly outcome: 'ran' | 'open' | 'skipped' | 'missed';
  /** Null until the first attempt has ended. */
  readonly lateness_ms?: number | null;
  /** Defaults to 1. */
  readonly count?: number;
}

interface Page {
  readonly items: readonly Fire[];
  readonly next: string | null;
}

/** Returns all outcomes from `fromMs` to `toMs`, inclusive. */
export async function firesOf(
  connection: HttpConnection,
  job: string,
  fromMs: number,
  toMs: number,
): Promise<readonly Fire[]> {
  const fires: Fire[] = [];
  const path = `/v1/jobs/${job}/fires?from=${fromMs}&to=${toMs}`;
  for (let cursorParameter = ''; ;) {
    const { items, next } = (await callJson(connection, {
      method: 'GET',
      path: path + cursorParameter,
      status: 200,
    })) as Page;
    fires.push(...items);
    if (next === null) return fires;
    cursorParameter = `&cursor=${next}`;
  }
}

/** A webhook call or NATS message reaches at most one run of each job, however often it is delivered or retried. */
import type { Job } from '../../../src/jobs/job.ts';
import type { RunOverrides } from '../../../src/jobs/run.ts';
import { unpackPayload } from '../../../src/jobs/runs/stored-payload.ts';
import type { RunView } from '../../../src/scheduler/state/model/views.ts';
import { check } from './violation.ts';

/** Each event has a unique payload that starts with this. */
export const EVENT_PREFIX = 'event-';
/** The same with `nats_encoding: base64`. */
export const BASE64_EVENT_PREFIX = btoa(EVENT_PREFIX);
/** After this much logged time, a repeated delivery is a new event. */
const DEDUPLICATED_MS = 600_000;

export class EventChecks {
  /** By job name and payload, oldest first. */
  readonly #runs = new Map<string, { readonly run: string; readonly loggedMs: number }[]>();

  /** The runs to which committed entries have given this payload. */
  runsOf(job: string, payload: string): readonly string[] {
    return this.#runs.get(`${job} ${payload}`)?.map(({ run }) => run) ?? [];
  }

  /** `run` comes from the entry's response. A gathered run must have the newest payload by then. */
  record(run: RunView, loggedMs: number, overrides?: RunOverrides): void {
    // A list of gathered payloads is stored apart from its run, so read the request.
    const part = overrides?.storedPayload?.upload?.last;
    const text = part === undefined ? payloadOf(run.change) : String(JSON.parse(unpackPayload([part], false)));
    const payload = text.startsWith(BASE64_EVENT_PREFIX) ? atob(text) : text;
    if (!payload.startsWith(EVENT_PREFIX) || this.runsOf(run.job, payload).includes(run.id)) return;
    const key = `${run.job} ${payload}`;
    const earlier = this.#runs.get(key) ?? [];
    const last = earlier.at(-1);
    check(
      last === undefined || loggedMs - last.loggedMs >= DEDUPLICATED_MS,
      () => `${payload} reaches two runs of ${run.job}: ${last?.run} and ${run.id}`,
    );
    this.#runs.set(key, [...earlier, { run: run.id, loggedMs }]);
  }
}

/** Workers get it as their input, commands as base64. */
export function payloadIn(config: Job['executorConfig'] | undefined): string {
  const { input, payload = '' } = config ?? {};
  return typeof input === 'string' ? input : Buffer.from(String(payload), 'base64').toString();
}

export function payloadOf(change: RunOverrides | undefined): string {
  const { id = '' } = change?.storedPayload ?? {};
  return id.startsWith('payload-') ? id : String(JSON.parse(change?.payload ?? '""'));
}

/**
 * Checks that no submitted work is lost. Each submission has a unique payload. An accepted payload reaches every
 * attempt of its run unchanged, unless a later request for the same key replaces it, and a run that never delivers its
 * payload ends with a reason.
 */
import { crc32Of } from '../../../src/base/hash.ts';
import { parseAttemptId, partsOfRun } from '../../../src/jobs/ids.ts';
import type { Job } from '../../../src/jobs/job.ts';
import type { RunOverrides } from '../../../src/jobs/run.ts';
import { packPayload } from '../../../src/jobs/runs/stored-payload.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import type { ClientResult, Intent, ManyRuns, RunOutcome } from '../../../src/scheduler/state/model/intent.ts';
import { BASE64_EVENT_PREFIX, EVENT_PREFIX, payloadOf } from './event-checks.ts';
import { check } from './violation.ts';

type RequestedRun = ManyRuns['runs'][number];

interface TrackedRun {
  payload: string;
  isReceived: boolean;
  /** An attempt was lost or timed out, which it can do on a node or worker that died before starting it. */
  hasLostAttempt: boolean;
  hasEnded: boolean;
}

const PREFIX = 'payload-';
const LARGE_BYTES = 70_000;

export class PayloadChecks {
  readonly #runs = new Map<string, TrackedRun>();
  /** Pairs of a payload and the run that accepted it. A repeated request changes nothing. */
  readonly #accepted = new Set<string>();
  readonly #receipts = new Map<string, number>();

  /** How many attempts have started with the payload. */
  receiptsOf(payload: string): number {
    return this.#receipts.get(payload) ?? 0;
  }

  /** Called with each run in the response of a committed entry. */
  accepted({ change, terms }: RequestedRun, { run, isRepeated }: Extract<RunOutcome, { readonly type: 'run' }>): void {
    const payload = payloadOf(change);
    const isUnique = [PREFIX, EVENT_PREFIX, BASE64_EVENT_PREFIX].some((prefix) => payload.startsWith(prefix));
    if (!isUnique || this.#accepted.has(`${payload} ${run.id}`)) return;
    this.#accepted.add(`${payload} ${run.id}`);
    if (isRepeated === true && terms?.onSameKey !== 'update' && terms?.onSameKey !== 'postpone') return;
    const tracked = this.#runs.get(run.id);
    check(tracked?.isReceived !== true, () => `${payload} is given to ${run.id}, which has already started`);
    check(tracked?.hasEnded !== true, () => `${payload} is given to ${run.id}, which has already ended`);
    this.#runs.set(run.id, { payload, isReceived: false, hasLostAttempt: false, hasEnded: false });
  }

  /** Checks that a response matches the committed entries. */
  acknowledged(intent: Intent, result: ClientResult): void {
    const outcomes = result.type === 'runs' ? result.runs : [result];
    for (const [position, { change }] of requestsOf(intent).entries()) {
      const [payload, outcome] = [payloadOf(change), outcomes[position]];
      if (!payload.startsWith(PREFIX) || outcome?.type !== 'run') continue;
      check(
        this.#accepted.has(`${payload} ${outcome.run.id}`),
        () => `${payload} was acknowledged as ${outcome.run.id}, but is in no committed entry`,
      );
    }
  }

  /** An executor or a worker's handler starts an attempt. */
  received(run: string, payload: string): void {
    this.#receipts.set(payload, this.receiptsOf(payload) + 1);
    const tracked = this.#runs.get(run);
    if (tracked === undefined) return;
    check(payload === tracked.payload, () => `${run} starts with '${payload}' instead of '${tracked.payload}'`);
    tracked.isReceived = true;
  }

  record(event: StateEvent): void {
    if (event.type === 'finished' && (event.outcome === 'lost' || event.outcome === 'timed-out')) {
      const tracked = this.#runs.get(parseAttemptId(event.execution)?.run ?? '');
      if (tracked !== undefined) tracked.hasLostAttempt = true;
    }
    if (event.type !== 'run-ended') return;
    const { run, state, reason } = event;
    const tracked = this.#runs.get(run);
    if (tracked === undefined) return;
    tracked.hasEnded = true;
    const hasReason =
      state === 'cancelled' || (state === 'missed' && reason !== '') || (state === 'failed' && tracked.hasLostAttempt);
    check(tracked.isReceived || hasReason, () => `${run} is ${state}, but no executor received ${tracked.payload}`);
  }

  /** An ephemeral job deletes itself only after its accepted runs have ended. */
  deletedItself(uid: string): void {
    for (const [run, { payload, hasEnded }] of this.#runs)
      check(hasEnded || partsOfRun(run)[0] !== uid, () => `${run} is deleted with its ephemeral job and ${payload}`);
  }

  /** Call on the idle cluster: every run must have ended, or been deleted with its job. */
  verify(deletedJobs: ReadonlySet<string>): void {
    for (const [run, { payload, hasEnded }] of this.#runs)
      check(hasEnded || deletedJobs.has(partsOfRun(run)[0]), () => `${run} has vanished with ${payload}`);
  }
}

/** Gives each run of a request a payload, in the form that the API would. `id` is unique in the cluster. */
export function withPayloads(intent: Intent, id: string, executorOf: (job: string) => Job['executor']): Intent {
  if (intent.type !== 'run-job' && intent.type !== 'run-jobs') return intent;
  const add = <Run extends { readonly change?: RunOverrides }>(run: Run, position: number): Run => {
    const payload = `${PREFIX}${id}-${position}`;
    const acceptedFor = run.change?.executor ?? executorOf(intent.name);
    const json = JSON.stringify(payload);
    if (acceptedFor !== 'worker' || !isStored(payload))
      return { ...run, change: { ...run.change, payload: json, acceptedFor } };
    const { payload: _drawn, ...others } = run.change ?? {};
    const upload = { staged: 0, last: packPayload(json)[0] as string };
    return { ...run, change: { ...others, storedPayload: { id: payload, bytes: LARGE_BYTES, upload }, acceptedFor } };
  };
  if (intent.type === 'run-job') return add(intent, 0);
  return { ...intent, runs: intent.runs.map(add), ...(intent.events && { events: intent.events.map(add) }) };
}

/** Two in three of the workers' payloads are stored as large ones are. Their ID is their text (`payloadOf`). */
function isStored(payload: string): boolean {
  return crc32Of(payload) % 3 !== 0;
}

function requestsOf(intent: Intent): readonly RequestedRun[] {
  if (intent.type === 'run-job') return [intent];
  return intent.type === 'run-jobs' ? (intent.events ?? intent.runs) : [];
}

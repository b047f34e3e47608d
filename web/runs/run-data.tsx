/** Shows a run's payload, result and checkpoint. They are users' data, and are only ever rendered as text. */
import type { ReactNode } from 'react';
import type { WholeRun } from '../../src/api/runs/schemas.ts';
import { describeEnding } from '../../src/jobs/runs/describe-outcome.ts';
import { fetchJson, type Reply, type Request } from '../api/client.ts';
import { parseExactly } from '../format/exact-json.ts';
import { count } from '../format/text.ts';
import { isFailure } from './run-again.ts';
import { errorLineOf, errorParts } from './run-error.ts';

/** Loads a run without rounding the numbers in its payload and results. */
export async function fetchRun(path: string, request?: Request): Promise<Reply<WholeRun>> {
  return fetchJson<WholeRun>(path, { ...request, parse: parseExactly });
}

interface RunDataProps {
  readonly payload: unknown;
  readonly stored?: WholeRun['stored_payload'];
  readonly checkpoint?: unknown;
  readonly result: unknown;
  /** Shown in place of a missing result. */
  readonly error?: string | undefined;
}

export function RunData({ payload, stored, checkpoint, result, error }: RunDataProps): ReactNode {
  return (
    <div className="run-data">
      <Value title="Payload" text={stored === undefined ? JSON.stringify(payload, null, 2) : storedText(stored)} />
      {result === undefined && error !== undefined ? (
        <Value title="Error" text={error} />
      ) : (
        <Value title="Result" text={JSON.stringify(result, null, 2)} />
      )}
      {checkpoint !== undefined && <Value title="Checkpoint" text={JSON.stringify(checkpoint, null, 2)} />}
    </div>
  );
}

function storedText({ bytes, events }: NonNullable<WholeRun['stored_payload']>): string {
  return `(${count(bytes, 'byte')}${events === undefined ? '' : ` from ${count(events, 'event')}`}, not shown)`;
}

function Value({ title, text }: { readonly title: string; readonly text: string | undefined }): ReactNode {
  return (
    <figure>
      <figcaption>{title}</figcaption>
      {text === undefined ? (
        <p className="soft">None</p>
      ) : (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: a long value must be scrollable by keyboard.
        <pre tabIndex={0}>{text}</pre>
      )}
    </figure>
  );
}

/** Why a run or, during a backoff, its last attempt failed, with the line of output that explains it. */
export function errorOf(run: WholeRun): string | undefined {
  const last = run.executions.at(-1);
  const isRetrying = run.blocked_by === 'backoff' && last !== undefined;
  if (!isFailure(run) && !isRetrying) return undefined;
  return errorParts(isRetrying ? describeEnding(last) : (run.why ?? run.reason), errorLineOf(run)).join('\n');
}

import { pause } from '../../base/system-clock.ts';
import { SNOOZED } from '../../jobs/execution.ts';
import { isFinished } from '../../jobs/run.ts';
import { isResultOmitted } from '../../jobs/stored-wording.ts';
import type { ListedRun, RunView } from '../../scheduler/state/model/views.ts';
import { maySeeSecrets, redactPayload } from '../access/redact.ts';
import type { JsonOut } from '../json.ts';
import type { ApiContext, ApiRequest } from '../request.ts';
import { isOpen, readResult, writeListedRun, writePayload } from '../view-json.ts';
import { writeErrorLines } from './output-text.ts';
import type { RunWithResult } from './page-budget.ts';
import { runAsSupplied } from './run-as-supplied.ts';
import { endingOf, RunExplainer } from './run-explainer.ts';

/** Finding a run's `error_line` can take a fifth of a millisecond. */
const RUNS_PER_TURN = 50;

/**
 * Serialises the runs of a list, each with its explanation and a preview of its payload. With `isWhole`, adds
 * payloads, headers and results, which `dispatch.ts` masks as it does for a single run. Stored payloads require the operator
 * role, and have no preview: masking megabytes would stall the main thread.
 */
export async function writeListedRuns(
  context: ApiContext,
  { rights }: ApiRequest,
  items: readonly ListedRun[],
  isWhole = false,
): Promise<JsonOut[]> {
  const explainer = new RunExplainer(context);
  const redact = (payload: string): string => redactPayload(rights, payload);
  const write = async (item: ListedRun): Promise<JsonOut> => {
    const run = runAsSupplied(item.run);
    const fields = { ...(await explainer.fields(item)), ...writeLastError(item) };
    const whole = isWhole && {
      headers: run.options?.headers,
      ...writeWholePayload(context, rights, item.run),
      ...writeOutcome(item),
    };
    return writeListedRun({ ...item, run }, whole ? { ...fields, ...whole } : fields, redact);
  };
  const written: JsonOut[] = [];
  for (let at = 0; at < items.length; at += RUNS_PER_TURN) {
    if (at > 0) await pause();
    written.push(...(await Promise.all(items.slice(at, at + RUNS_PER_TURN).map(write))));
  }
  return written;
}

function writeLastError({ run, telling }: ListedRun): Readonly<Record<string, JsonOut>> {
  if (isFinished(run.state) || telling === undefined || isOpen(telling.state)) return {};
  if (telling.reasonCode === SNOOZED) return {};
  const { error_line: line } = writeErrorLines(telling);
  return { last_error: { why: endingOf(telling), ...(line !== undefined && { error_line: line }) } };
}

function writeOutcome({ run, telling, success }: RunWithResult): Readonly<Record<string, JsonOut>> {
  if (isFinished(run.state) && telling?.outputTail) return { output: telling.outputTail };
  if (isResultOmitted(success)) return { result_omitted: true };
  return success === undefined || success.result === null ? {} : { result: readResult(success.result) };
}

function writeWholePayload(
  context: ApiContext,
  rights: ApiRequest['rights'],
  run: RunView,
): Readonly<Record<string, JsonOut>> {
  if (run.change?.storedPayload !== undefined && !maySeeSecrets(rights))
    return { ...writePayload(runAsSupplied(run)), payload_withheld: true };
  return writePayload(runAsSupplied(withStoredPayload(context, run)));
}

function withStoredPayload({ backend }: ApiContext, run: RunView): RunView {
  const stored = run.change?.storedPayload;
  const payload = stored && backend.runs.storedPayload(run.id, stored);
  return payload === undefined ? run : { ...run, change: { ...run.change, payload } };
}

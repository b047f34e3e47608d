import type { ListedRun, RunView } from '../../scheduler/state/model/views.ts';
import { redactPayload } from '../access/redact.ts';
import type { JsonOut } from '../json.ts';
import type { ApiContext, ApiRequest } from '../request.ts';
import { writeListedRun, writePayload } from '../view-json.ts';
import { runAsSupplied } from './payload-policy.ts';
import { RunExplainer } from './run-explainer.ts';

/**
 * Serialises the runs of a list, each with its explanation and a preview of its payload. With `isWhole`, adds
 * payloads and headers, which `dispatch.ts` masks as it does for a single run.
 */
export function writeListedRuns(
  context: ApiContext,
  { rights }: ApiRequest,
  items: readonly ListedRun[],
  isWhole = false,
): Promise<JsonOut[]> {
  const explainer = new RunExplainer(context);
  const redact = (payload: string): string => redactPayload(rights, payload);
  return Promise.all(
    items.map(async (item) => {
      const run = runAsSupplied(context, isWhole ? withStoredPayload(context, item.run) : item.run);
      const fields = await explainer.fields(item);
      const whole = isWhole && { headers: run.options?.headers, ...writePayload(run) };
      return writeListedRun({ ...item, run }, whole ? { ...fields, ...whole } : fields, redact);
    }),
  );
}

function withStoredPayload({ backend }: ApiContext, run: RunView): RunView {
  const stored = run.change?.storedPayload;
  const payload = stored && backend.runs.storedPayload(run.id, stored);
  return payload === undefined ? run : { ...run, change: { ...run.change, payload } };
}

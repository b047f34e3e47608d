import type { ListedRun } from '../../scheduler/state/model/views.ts';
import { redactPayload } from '../access/redact.ts';
import type { JsonOut } from '../json.ts';
import type { ApiContext, ApiRequest } from '../request.ts';
import { writeListedRun } from '../view-json.ts';
import { runAsSupplied } from './payload-policy.ts';
import { RunExplainer } from './run-explainer.ts';

/** Serialises the runs of a list, each with its explanation and a preview of its payload. */
export function writeListedRuns(
  context: ApiContext,
  { rights }: ApiRequest,
  items: readonly ListedRun[],
): Promise<JsonOut[]> {
  const explainer = new RunExplainer(context);
  const redact = (payload: string): string => redactPayload(rights, payload);
  return Promise.all(
    items.map(async (item) =>
      writeListedRun({ ...item, run: runAsSupplied(context, item.run) }, await explainer.fields(item), redact),
    ),
  );
}

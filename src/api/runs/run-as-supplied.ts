import { mapInputs, overridesMentionSecrets, withEscapedPayload } from '../../jobs/secrets/payload-references.ts';
import { secretsOfCaller } from '../../jobs/secrets/referenced-secrets.ts';
import { resolveOptions, unescapeExactly } from '../../jobs/secrets/references.ts';
import type { RunView } from '../../scheduler/state/model/views.ts';

/** Returns the run as its caller sent it, without the escapes that keep its inputs literal. */
export function runAsSupplied(run: RunView): RunView {
  const { change } = run;
  if (change === undefined || !overridesMentionSecrets(change)) return run;
  // Next to a reference, escapes are needed to tell text from it.
  if (secretsOfCaller(change).length > 0)
    return { ...run, change: withEscapedPayload(change.acceptedFor ?? '', change) };
  const { executor = '', executorConfig: config } = change;
  const options = config && { executorConfig: resolveOptions(executor, config, () => '') };
  return { ...run, change: { ...mapInputs(change, unescapeExactly), ...options } };
}

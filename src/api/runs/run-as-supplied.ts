import { mapInputs, overridesMentionSecrets, withEscapedPayload } from '../../jobs/secrets/payload-references.ts';
import { secretsOfCaller } from '../../jobs/secrets/referenced-secrets.ts';
import { resolveOptions, unescapeExactly } from '../../jobs/secrets/references.ts';
import type { RunView } from '../../scheduler/state/model/views.ts';

/** Returns the run as its caller sent it, without the escapes that keep its inputs literal. */
export function runAsSupplied(run: RunView): RunView {
  const { change: overrides } = run;
  if (overrides === undefined || !overridesMentionSecrets(overrides)) return run;
  // Next to a reference, escapes are needed to tell text from it.
  if (secretsOfCaller(overrides).length > 0)
    return { ...run, change: withEscapedPayload(overrides.acceptedFor ?? '', overrides) };
  const { executor = '', executorConfig: config } = overrides;
  const options = config && { executorConfig: resolveOptions(executor, config, () => '') };
  return { ...run, change: { ...mapInputs(overrides, unescapeExactly), ...options } };
}

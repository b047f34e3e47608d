import type { SecretOpener } from '../../executors/spec-of-order.ts';
import { partsOfRun } from '../../jobs/ids.ts';
import { fullJob } from '../../jobs/job.ts';
import { withRunOverrides } from '../../jobs/runs/payload-options.ts';
import { secretNames } from '../../jobs/secrets/references.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { DiskReader } from '../state/disk-reader.ts';

/** Returns the secret values that a run uses, so that a node that takes it over can mask them in its output. */
export function secretsOfRun(reader: DiskReader, run: string, box: SecretOpener | undefined): readonly string[] {
  const [uid, key] = partsOfRun(run);
  const job = reader.get(keys.job(uid));
  if (job === undefined) return [];
  const own = fullJob(job.job);
  const overrides = reader.get(keys.run(uid, key))?.change;
  const { executor, executorConfig } = withRunOverrides(own, overrides);
  return secretNames(executor, executorConfig ?? {}).flatMap((name) => {
    const sealed = reader.get(keys.record('secret', name))?.value.sealed;
    return (sealed === undefined ? undefined : box?.open(name, sealed)) ?? [];
  });
}

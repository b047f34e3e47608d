/**
 * Default values are not stored, so changing one would change every stored job, and make servers diverge during an
 * upgrade.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { JOB_DEFAULTS } from '../../src/jobs/job-fields.ts';
import { DEFAULT_RETRY } from '../../src/jobs/runs/retry.ts';
import { DEFAULT_DST_RULE } from '../../src/jobs/schedule/next.ts';
import { DEFAULT_CLUSTER_SETTINGS, DEFAULT_KEEP_AUDIT_MS } from '../../src/scheduler/state/model/settings.ts';
import { NEW_STATUS } from '../../src/scheduler/state/model/status-row.ts';
import { projectRoot } from '../helpers/project-root.ts';

type Defaults = Readonly<Record<string, Readonly<Record<string, unknown>>>>;

/** The conversion to data format 2 replaces these with the job's index of active runs. */
const CONVERTED = ['status.openHead', 'status.delayedHead', 'status.keysHead', 'status.pendingRuns'];

for (const commit of ['0bc3d6cc', '9c52d5a6', '5c8facfa', 'b9ba543a', '887c6b13', 'b4f45f00', 'a4a1ec50', '841d5fd0']) {
  test(`the default values that release ${commit} omitted from stored rows are unchanged and in the same order`, () => {
    const file = join(projectRoot(), 'test/released', commit, 'defaults.json');
    const released = JSON.parse(readFileSync(file, 'utf8')) as Defaults;
    const settings = { ...DEFAULT_CLUSTER_SETTINGS, keepAuditMs: DEFAULT_KEEP_AUDIT_MS };
    const current: Defaults = {
      job: { ...JOB_DEFAULTS },
      status: { ...NEW_STATUS },
      retry: { ...DEFAULT_RETRY },
      clockRule: { ...DEFAULT_DST_RULE },
      settings,
    };

    for (const [label, fields] of Object.entries(released)) {
      const expectedDefaults = Object.entries(fields).filter(([name]) => !CONVERTED.includes(`${label}.${name}`));
      assert.deepEqual(Object.entries(current[label] ?? {}).slice(0, expectedDefaults.length), expectedDefaults, label);
    }
  });
}

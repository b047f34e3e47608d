/** Compares `FIELD_SOURCES`, cell by cell, with what a real server does. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { effectOn, FIELD_SOURCES, SOURCE_NAMES } from '../../../src/jobs/field-sources.ts';
import { JOB_FIELDS } from '../../../src/jobs/job-fields.ts';
import { SCENARIOS, VARIANT_SCENARIOS } from './source-scenarios.ts';
import { SourceTrial } from './source-trial.ts';

for (const scenarios of [SCENARIOS, VARIANT_SCENARIOS])
  for (const [key, scenario] of scenarios) {
    const { json } = JOB_FIELDS[key];
    const variant = scenarios === VARIANT_SCENARIOS ? FIELD_SOURCES[key].variant : undefined;
    const title = [json, variant?.label, typeof scenario.value === 'string' && `(${scenario.value})`].filter(Boolean);
    test(`${title.join(' ')} affects exactly the sources in the table`, async () => {
      const effects = await new SourceTrial(json, scenario).effects();

      const cells = SOURCE_NAMES.map((source) => [source, effectOn(variant ?? FIELD_SOURCES[key], source)]);
      assert.deepEqual(effects, Object.fromEntries(cells));
    });
  }

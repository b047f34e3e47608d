/** Opening and saving a job changes nothing. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { membersOf } from '../../../src/base/json/json-parts.ts';
import { DOCUMENT_FIELDS } from '../../../src/jobs/job-fields.ts';
import { bodyToSave, openJob } from '../../../web/editor/definition.ts';
import { YAML_SYNTAX } from '../../../web/editor/yaml-syntax.ts';
import { JSON_SYNTAX } from '../../../web/format/job-document.ts';
import { type DevNode, startDevNode } from '../../helpers/dev-node.ts';
import { fc } from '../../helpers/seed.ts';
import { startBrowser } from '../browser.ts';
import { FULL_JOB } from '../full-job.ts';
import { click, openText, untilSaved } from './form.ts';
import { generatedJobs } from './generated-jobs.ts';

let node: DevNode;
let jobCount = 0;

async function startNode(args: readonly string[]): Promise<void> {
  node = await startDevNode({ args });
  await node.call('PUT', '/v1/jobs/root', { body: { schedule: '@manually', command: 'true' } });
  for (const calendar of [...FULL_JOB.calendars, ...FULL_JOB.blackout])
    await node.call('PUT', `/v1/calendars/${calendar}`, { body: { closed: ['12-25'] } });
}

before(() => startNode([]));

after(() => node?.stop());

test('generated jobs are saved unchanged from the form, the JSON and the YAML in a browser', async (context) => {
  const browser = await startBrowser();
  context.after(() => browser.close());
  const tab = await (await browser.newContext({ timezoneId: 'America/New_York' })).newPage();

  await forStoredJobs(10, async (name, assertUnchanged) => {
    await tab.goto(`${node.url}/ui/jobs/${name}`);
    for (const view of ['form', 'JSON', 'YAML'] as const) {
      await tab.getByRole('link', { name: 'Edit', exact: true }).click();
      await tab.getByLabel('Add an option').waitFor();
      if (view === 'form') {
        await tab.evaluate(
          `document.querySelectorAll('.field :is(input, select, textarea)').forEach((one) => one.focus())`,
        );
      } else {
        // The added line makes the editor parse the text.
        const text = await openText(tab, view);
        await text.fill(`\n${await text.inputValue()}`);
      }

      await click(tab, 'Save');

      await untilSaved(tab);
      await assertUnchanged();
    }
  });
});

for (const hasDefaultTargets of [false, true])
  test(`generated jobs survive the conversion to JSON or YAML and back, ${hasDefaultTargets ? 'with' : 'without'} default-targets`, async () => {
    if (hasDefaultTargets) {
      await node.stop();
      await startNode(['--default-targets', '2']);
    }
    await forStoredJobs(120, async (name, assertUnchanged) => {
      const base = openJob((await node.call('GET', `/v1/jobs/${name}`)).text, hasDefaultTargets);
      for (const { read, write } of [JSON_SYNTAX, YAML_SYNTAX]) {
        const draft = read(write(base.document));
        assert(draft.type === 'document', JSON.stringify(draft));

        const { status, text } = await node.call('POST', '/v1/jobs', { body: bodyToSave(draft.document, base) });

        assert(status < 300, text);
        await assertUnchanged();
      }
    });
  });

function forStoredJobs(
  numRuns: number,
  check: (name: string, assertUnchanged: () => Promise<void>) => Promise<void>,
): Promise<void> {
  const property = fc.property(generatedJobs, async (body) => {
    jobCount += 1;
    const name = `job-${jobCount}`;
    fc.pre((await node.call('PUT', `/v1/jobs/${name}`, { body })).status < 300);
    const before = await storedFields(name);
    await check(name, async () => assert.deepEqual(await storedFields(name), before));
  });
  return fc.assert(property, { numRuns, endOnFailure: true, maxSkipsPerRun: 3 });
}

/** Returns the job's fields and its history. */
async function storedFields(name: string): Promise<unknown> {
  const members = membersOf((await node.call('GET', `/v1/jobs/${name}`)).text);
  const fields = [...DOCUMENT_FIELDS.map(({ json }) => json), 'next'];
  return {
    ...Object.fromEntries(fields.map((field) => [field, JSON.parse(members.get(field) ?? 'null')])),
    // Compare each option as text, which keeps the digits and key order of an input.
    executor_config: membersOf(members.get('executor_config') ?? '{}'),
    versions: (await node.call('GET', `/v1/jobs/${name}/versions`)).text,
  };
}

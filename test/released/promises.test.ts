/** Each entry of the latest release's interface table is unchanged, unless the changelog lists it as a breaking change. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { DOCUMENT_FIELDS } from '../../src/jobs/job-fields.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { LATEST_RELEASE_LEVEL } from '../helpers/released-build.ts';
import { assertBreaksAreListed } from './breaks.ts';
import { type InterfaceTable, interfaceOf, readReleased } from './interface-table.ts';

const RELEASED = readReleased<InterfaceTable>('promises.json');
const JOB_FIELDS = Object.keys(RELEASED['job-field'] ?? assert.fail());

test('the interface differs from the latest release in exactly the breaking changes of the changelog', async () => {
  assertBreaksAreListed('table', brokenEntries(RELEASED, await interfaceOf(projectRoot())));
});

test('each job field that the latest release lacks needs a higher feature level than it has', () => {
  for (const { json, level = 1 } of DOCUMENT_FIELDS)
    assert.ok(
      JOB_FIELDS.includes(json) || level > LATEST_RELEASE_LEVEL,
      `${json}: add a feature above level ${LATEST_RELEASE_LEVEL} to src/base/features.ts, and set level: levelOf(feature)`,
    );
});

test('the released job fields keep their order, and newer ones follow them', () => {
  const current = DOCUMENT_FIELDS.map(({ json }) => json);

  const moved = JOB_FIELDS.filter((json) => current.includes(json)).find((json, index) => current[index] !== json);

  assert.equal(moved, undefined, `${moved} has moved: only append to src/jobs/fields/field-order.ts`);
});

test('a removed or changed entry is broken, and an added one is not', () => {
  const released = { flag: { 'job put --name': 'value', 'job put -x': 'value' }, setting: { slots: { dev: '4' } } };
  const current = { flag: { 'job put --name': 'value', 'job put -y': 'value' }, setting: { slots: { dev: '8' } } };

  assert.deepEqual(brokenEntries(released, current), ['flag job put -x', 'setting slots']);
});

test('the changelog must list each break and nothing else, under the breaking changes of a newer version', () => {
  const changelog = `# Changelog
## [Unreleased]
### Breaking changes
- More slots. <!-- breaks: setting slots; flag job
  put -x -->
- A stricter type. <!-- breaks: type Job -->
### Fixed
- Another section. <!-- breaks: command plan -->
## [0.${LATEST_RELEASE_LEVEL}.0]
### Breaking changes
- An older version. <!-- breaks: command plan -->`;
  const check = (broken: readonly string[]) => () => assertBreaksAreListed('table', broken, changelog);

  assert.doesNotThrow(check(['flag job put -x', 'setting slots']));
  assert.throws(check(['flag job put -x', 'setting slots', 'command plan']), /not listed .*: command plan$/);
  assert.throws(check(['setting slots']), /not broken: flag job put -x$/);
  assert.throws(() => assertBreaksAreListed('compiler', [], changelog), /not broken: type Job$/);
});

function brokenEntries(released: InterfaceTable, current: InterfaceTable): readonly string[] {
  return Object.entries(released).flatMap(([kind, entries]) =>
    Object.entries(entries)
      .filter(([name, value]) => !isDeepStrictEqual(current[kind]?.[name], value))
      .map(([name]) => `${kind} ${name}`),
  );
}

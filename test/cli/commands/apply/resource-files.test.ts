import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { parseAllDocuments } from 'yaml';
import { QUEUE_DEFAULTS } from '../../../../src/api/queues/queue-document.ts';
import { schemaMismatches } from '../../../../src/base/json/schema-mismatches.ts';
import { loadJobs } from '../../../../src/cli/commands/apply/job-directory.ts';
import { JOB_FILE_SCHEMA } from '../../../../src/cli/formats/job-file-schema.ts';
import { projectRoot } from '../../../helpers/project-root.ts';

async function load(text: string) {
  const folder = await mkdtemp(join(tmpdir(), 'carillon-resources-'));
  await writeFile(join(folder, 'a.yaml'), text);
  await writeFile(join(folder, 'holidays.ics'), 'not read, since no document refers to it');
  const loaded = await loadJobs([folder]).finally(() => rm(folder, { recursive: true }));
  return { ...loaded, faults: loaded.faults.map((error) => error.replaceAll(`${folder}/`, '')) };
}

test('alternative spellings in a calendar or limit file are normalised to the form that the server returns', async () => {
  const { resources, faults, ignored } = await load(`
- {Kind: Calendar, Name: 2026, Closed: [2026-12-25, ' 12-26 ', ''], by: ann}
- kind: calendar
  name: text
  closed: |
    sat-sun

    12-25 # Christmas
- {kind: limit, name: text, units: '3', rate: none, used: 1}
- {kind: limit, name: mail, rate: 60 / 1m}
`);

  assert.deepEqual([faults, ignored.length], [[], 1]);
  assert.deepEqual(
    resources.map(({ definition }) => definition),
    [
      { name: '2026', closed: ['2026-12-25', '12-26'] },
      { name: 'text', closed: ['sat-sun', '12-25 # Christmas'] },
      { name: 'text', units: 3 },
      { name: 'mail', units: 10_000, rate: '60/minute' },
    ],
  );
});

test('a queue document becomes a job with the queue defaults, and nested fields such as `retry` are merged with those defaults', async () => {
  const { jobs, faults } = await load(`
- {Kind: Queue, Name: mail, Retries: '3', retry: {max_delay: 10m}}
- {kind: queue, name: resize, command: ./resize.sh}
- {kind: queue, name: typo, retrys: 1}
- {name: mail, command: date}
`);

  assert.deepEqual(jobs[0]?.document, {
    ...QUEUE_DEFAULTS,
    name: 'mail',
    executor_config: null,
    retries: 3,
    retry: { delay: '5s', factor: 2, max_delay: '10m', node: 'any' },
  });
  assert.equal(jobs[1]?.document['executor'], 'shell');
  assert.match(faults.join('\n'), /^a.yaml:4: job typo: unknown field retrys.*\na.yaml:5: job mail is already defined/);
});

test('the JSON schema accepts the example documents in the manual, and rejects an unknown `kind`', async () => {
  const page = await readFile(join(projectRoot(), 'docs/jobs-in-git.md'), 'utf8');
  const documents = [...page.matchAll(/```yaml\n([^`]+)/g)].flatMap(([, text = '']) =>
    parseAllDocuments(text).map((document) => document.toJS()),
  );
  const { document: schema } = JOB_FILE_SCHEMA.definitions;

  assert.deepEqual([...new Set(documents.map(({ kind }) => kind))], [undefined, 'queue', 'calendar', 'limit']);
  assert.deepEqual(
    documents.flatMap((document) => schemaMismatches(schema, document)),
    [],
  );
  assert.notDeepEqual(schemaMismatches(schema, { kind: 'topic', name: 'mail' }), []);
});

test('a calendar whose dates are all in the past causes a warning, unless it is declared never to end', async () => {
  const { resources, warnings } = await load(`
- {kind: calendar, name: old, closed: [2020-12-25]}
- {kind: calendar, name: once, closed: [2020-12-25], ends: never}
`);

  assert.match(warnings.join('\n'), /^\S+a.yaml:2: calendar old has no dates after 2020-12-25: .*ends: never$/);
  assert.deepEqual(resources[1]?.definition, { name: 'once', closed: ['2020-12-25', '# ends: never'] });
});

for (const [text, error] of [
  ['kind: calendar\nname: a\nclosed:\n  - sat\n  - 02-30', /^a.yaml:5: calendar a: closed.1 "02-30": has a date that/],
  ['kind: calendar\nname: a', /^a.yaml:1: calendar a: closed.* is missing/],
  ['kind: calendar\nname: a\nfile: gone.ics', /^a.yaml:3: calendar a: calendar file gone.ics: there is no such file/],
  ['kind: calendar\nname: a\nclosed: []\nfile: b', /^a.yaml:4: calendar a: closed and file cannot be used together/],
  ['kind: calendar\nname: a\nclosed: []\nends: soon', /^a.yaml:4: calendar a: ends soon: must be a date/],
  ['kind: calender\nname: a', /^a.yaml:1: unknown kind "calender": write kind: calendar, kind: limit or kind: queue/],
  ['name: a\nunits: 1', /^a.yaml:1: kind is missing/],
  ['kind: limit\nname: a', /^a.yaml:1: limit a: units.* is missing/],
  ['kind: limit\nname: a\nunits: 1.5', /^a.yaml:3: limit a: units 1.5: /],
  ['kind: limit\nname: a\nrate: 100', /^a.yaml:3: limit a: rate 100: .*100\/minute/],
  ['kind: limit\nname: DB\nunits: 1', /^a.yaml:2: limit DB: name "DB": /],
  [
    'kind: limit\nname: a\nunits: 1\nrates: 1/second',
    /^a.yaml:4: limit a: unknown field rates \(did you mean rate\?\)/,
  ],
  ['- {kind: limit, name: a, units: 1}\n- {kind: limit, name: a, units: 2}', /^a.yaml:2: limit a is already defined/],
] as const)
  test(`the error in ${JSON.stringify(text)} is reported once, with its line`, async () => {
    const { faults } = await load(text);

    assert.equal(faults.length, 1, faults.join('\n'));
    assert.match(faults[0] ?? '', error);
  });

test('a rate per M is refused', async () => {
  const { faults } = await load('kind: limit\nname: a\nrate: 100/M');

  assert.match(faults.join(), /a.yaml:3: limit a: rate .*has a capital M/);
});

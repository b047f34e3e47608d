import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DOCUMENT_FIELDS } from '../../../src/jobs/job-fields.ts';
import { SECTIONS, summaryOf } from '../../../web/editor/sections.ts';

test('every optional job field is in exactly one section of the form', () => {
  const basics = ['name', 'schedule', 'command', 'executor', 'executor_config', 'defaults'];

  const formFields = [...basics, ...SECTIONS.flatMap(({ fields }) => fields)];

  assert.deepEqual(formFields.sort(), DOCUMENT_FIELDS.map(({ json }) => json).sort());
});

test('the summary of a section lists the fields that differ from their defaults', () => {
  const section = { title: '', topics: '', fields: ['retries', 'disabled', 'calendars', 'on_lost', 'tags'] };
  const job = { retries: 0, disabled: true, calendars: ['a', 'b'], on_lost: 'fail', tags: { role: 'web' }, owner: 'x' };

  assert.equal(summaryOf(section, job), 'Disabled · Calendars: a, b · Node tags: role=web');
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EXECUTORS } from '../../../src/jobs/executor-kinds/executor-kinds.ts';
import { DOCUMENT_FIELDS } from '../../../src/jobs/job-fields.ts';
import { searchOptions } from '../../../web/editor/option-search.ts';
import { FIXED_FIELDS, optionsOf } from '../../../web/editor/options.ts';

test('the editor offers every job field', () => {
  const offered = new Set([...FIXED_FIELDS, ...optionsOf({}).map(({ path }) => path.split('.')[0])]);

  assert.deepEqual([...offered].sort(), DOCUMENT_FIELDS.flatMap(({ json, isHidden }) => (isHidden ? [] : json)).sort());
});

test('each option of each executor is the first result for its label', () => {
  for (const executor of Object.keys(EXECUTORS)) {
    const options = optionsOf({ executor });

    for (const { label, path } of options) assert.equal(searchOptions(options, label)[0]?.path, path, executor);
  }
});

test('options are found by the usual words', () => {
  const cases = {
    nodes: 'tags',
    secrets: 'env',
    overlap: 'concurrency',
    holiday: 'calendars',
    deadline: 'must_succeed_by',
    'start date': 'starts_at',
    'end date': 'expires_at',
    notes: 'description',
    'time limit': 'timeout',
    backoff: 'retry.delay',
    directory: 'executor_config.cwd',
  };

  for (const [word, path] of Object.entries(cases)) assert.equal(searchOptions(optionsOf({}), word)[0]?.path, path);
});

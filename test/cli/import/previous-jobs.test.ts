/**
 * Re-importing a crontab. `gone` lists the jobs whose lines were removed, and `taken` the jobs from another crontab
 * whose names conflict with this import.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { importCrontab } from '../../../src/jobs/import/crontab.ts';
import { matchPrevious, type PreviousJob } from '../../../src/jobs/import/previous-jobs.ts';

const read = (text: string, source = 'web1') => importCrontab(text, { zone: 'UTC', hasUsers: false, source });

function filesOf(text: string, source?: string): readonly PreviousJob[] {
  return read(text, source).jobs.map(({ document }) => ({ file: `jobs/${document.name}.yaml`, document }));
}

function reimport(text: string, previousJobs: readonly PreviousJob[], source?: string) {
  const { jobs, gone, taken } = matchPrevious(read(text, source), previousJobs);
  const names = (files: readonly PreviousJob[]) => files.map(({ document }) => document['name']);
  return { names: jobs.map(({ document }) => document.name), gone: names(gone), taken: names(taken) };
}

test('on re-import, a crontab line keeps its job name even if lines were removed, added or rescheduled', () => {
  const previousJobs = filesOf('@daily a 1\n@daily a 2\n@daily a 3\n@daily b');

  assert.deepEqual(reimport('@daily a 1\n@daily a 2\n@daily a 3\n@daily b', previousJobs), {
    names: ['a', 'a-2', 'a-3', 'b'],
    gone: [],
    taken: [],
  });
  assert.deepEqual(reimport('@daily a 3\n@hourly a 2\n@daily a 4', previousJobs), {
    names: ['a-3', 'a-2', 'a'],
    gone: ['b'],
    taken: [],
  });
});

test('a re-import does not match jobs imported from another crontab, and matches job files without import metadata by command', () => {
  const filesWithoutMetadata = filesOf('@daily run-parts /etc/x').map(({ document }) => {
    const { metadata: _metadata, ...rest } = document;
    return { file: 'jobs/old.yaml', document: { ...rest, name: 'old' } };
  });

  assert.deepEqual(reimport('@daily a', filesOf('@daily a'), 'web2'), { names: ['a'], gone: [], taken: ['a'] });
  assert.deepEqual(reimport('@daily run-parts /etc/x', filesWithoutMetadata), { names: ['old'], gone: [], taken: [] });
});

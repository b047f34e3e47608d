import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkProblems } from '../../../src/api/doctor/problems-rule.ts';
import { factsOf } from './cluster-facts.ts';

test('deleted backups and a failed backup each get their own advice', () => {
  const facts = factsOf({});
  const problems = [
    { kind: 'failed-backup', subject: 'deleted', text: 'files are gone', advice: 'Find what deleted them.' },
    { kind: 'failed-backup', subject: '', text: 'the disk is full', advice: '' },
  ];

  const [deleted, failed] = checkProblems({ ...facts, cluster: { ...facts.cluster, problems } });

  assert.match(JSON.stringify(deleted), /files are gone.*Find what deleted them/);
  assert.match(JSON.stringify(failed), /the disk is full.*The leader keeps trying/);
});

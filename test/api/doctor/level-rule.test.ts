import assert from 'node:assert/strict';
import { test } from 'node:test';
import { levelProblems } from '../../../src/api/doctor/level-rule.ts';
import { factsOf } from './cluster-facts.ts';

function check(level: number, ...servers: readonly [offeredLevel: number | null, heldLevel?: number][]): string[] {
  const serverLevels = servers.map(([offeredLevel, heldLevel], index) => ({
    name: `s${index + 1}`,
    offeredLevel,
    heldLevel,
  }));
  const facts = factsOf({}, { cluster: { feature_level: level }, knownLevel: 18, serverLevels });
  return levelProblems(facts).map(({ status, detail }) => `${status}: ${detail}`);
}

test('a hold causes only warnings, which list the servers with and without it', () => {
  assert.deepEqual(check(17, [17, 17], [17, 17], [18]), [
    'ok: the cluster is at feature level 17, and this version supports 18; hold-feature-level is set on s1, s2',
    'ok: the feature level is not held on s3',
  ]);
});

test('a hold that came too late causes a warning, and a hold for the next upgrade does not', () => {
  assert.deepEqual(check(18, [18, 17], [18, 18]), [
    "ok: hold-feature-level on s1 is below the cluster's feature level, which is already 18",
  ]);
});

test('a level that is not held fails with the absent and the old servers', () => {
  assert.match(check(17, [18, 18], [null], [17]).join(), /^failed: .* older version runs on s3 .* no contact with s2 /);
});

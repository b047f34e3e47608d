/** The states that released builds have stored pass `carillon backup show --verify`. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { carillon } from '../cli/cli.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { backUpState } from './state-backup.ts';

const RELEASED = join(projectRoot(), 'test', 'released');

for (const archive of readdirSync(RELEASED).filter((name) => /^data-.*\.tgz$/.test(name)))
  test(`the state in ${archive} is consistent`, async () => {
    const file = await backUpState(archive);

    const { code, out, error } = await carillon(['backup', 'show', file, '--verify', '--json']);

    assert.equal(error, '');
    const { counts, verification } = JSON.parse(out);
    assert.deepEqual([code, verification], [0, { checked: true, violation_count: 0, violations: [] }]);
    assert.ok(counts.runs > 0);
  });

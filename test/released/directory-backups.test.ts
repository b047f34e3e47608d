/** `carillon backup --jobs-only --data-dir` on the directories of released builds. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { carillon } from '../cli/cli.ts';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';

async function backUp(release: string) {
  const folder = await temporaryDirectory();
  execFileSync('tar', ['xzf', join(projectRoot(), `test/released/data-${release}-single.tgz`), '-C', folder]);
  const journal = readdirSync(folder, { recursive: true, encoding: 'utf8' }).find((path) =>
    path.endsWith('/log.journal'),
  );
  const [file, directory] = [join(folder, 'jobs.gz'), join(folder, dirname(journal ?? assert.fail('no directory')))];
  return { file, ...(await carillon(['backup', file, '--jobs-only', '--data-dir', directory])) };
}

for (const release of ['b9ba543a', '841d5fd0'])
  test(`the jobs are saved from an unmigrated directory of ${release}, which is in data format 2`, async () => {
    const { file, code, error } = await backUp(release);

    assert.equal(code, 0, error);
    assert.doesNotMatch(error, /omitted/);
    assert.ok(JSON.parse((await carillon(['backup', 'show', file, '--json'])).out).counts.jobs > 0);
  });

test('a directory in data format 1 is refused, with the command that migrates it', async () => {
  const { code, error } = await backUp('a339be8');

  assert.notEqual(code, 0);
  assert.match(error, /is in data format 1.*carillon migrate/);
});
